// Package failover replaces a leader whose process has ended, without waiting for the election timeout.
//
// A node has lost a leader if it has no Raft connection from it, and a new connection to it fails at
// once. A timeout does not count. A follower whose connection from the leader closes polls the other
// voters, each of which checks that for itself at that moment. If a quorum has lost the leader, the
// one with the most complete log campaigns. So a leader that a quorum can reach, or that reaches a
// quorum, is never deposed.
//
// Safety does not depend on this package: it only starts Raft elections early. If it gives up, the
// election timeout applies.
//
// It may import replica, catalog and peers. Monitor.Run owns the goroutines.
package failover
