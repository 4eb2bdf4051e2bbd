// Package admin implements namespace, member, placement, shard, endpoint, move-leader and upgrade:
// cluster administration and status.
//
// It may call cli, output and the SDK.
package admin
