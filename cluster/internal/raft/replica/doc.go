// Package replica runs this node's Raft replicas. Host owns the Dragonboat NodeHost and is the only
// way to reach a replica. Replica wraps one shard: its state machine, its leader's work (package
// leader), linearizable reads, and log compaction.
//
// The package hides Dragonboat from those above it, and knows nothing about other nodes except
// their replica IDs. It may import api and datadir.
//
// Host owns the goroutines, which end before Run returns. Per replica they are those of leader.Run, keepLog, and
// campaignAlone until there is a leader.
package replica
