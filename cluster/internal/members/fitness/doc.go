// Package fitness decides this node's condition, and takes the leadership away from it while it is unwell.
//
// A node compares itself with the reports of the others. It is unwell only if a quorum is well without
// it, so a fault of the whole cluster changes nothing. Each node owns its condition, and the others act on
// its report: admission ignores the disk of a node that is aside, and balancing gives an unwell node no shard.
//
// Safety does not depend on this package. It only transfers leadership and drops Raft messages.
//
// It may import replica, catalog, peers, diskspace and leadership. Monitor.Run owns the goroutines.
package fitness
