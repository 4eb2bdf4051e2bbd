// Package admin implements namespace, member, endpoint and move-leader: cluster administration and
// status.
//
// It may call cli, output and the SDK.
package admin
