// Package admin implements namespace, member, placement, shard, endpoint and move-leader: cluster
// administration and status.
//
// It may call cli, output and the SDK.
package admin
