// Package election implements elect and election: campaigning, observing the leader and forcing a
// handover.
//
// It may call cli, runner, output and the SDK.
package election
