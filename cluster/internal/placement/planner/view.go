// Package planner decides where the replicas and the leaders of shards go. It is pure: it has no
// clock, no network and no state, and imports no other package of the cluster.
package planner

import "time"

// View is the cluster at one moment.
type View struct {
	// Replicas is the number of replicas per data shard. If it is 0, only leaders are planned.
	Replicas int
	// RepairAfter is how long a node may be silent before its replicas are replaced.
	RepairAfter time.Duration
	// Balance evens out the numbers of replicas and of leaders.
	Balance bool
	Nodes   []Node
	// Shards are in the order in which their leaders should preferably move.
	Shards []Shard
}

// Node is a member of the cluster.
type Node struct {
	Name, Zone string
	// Eligible is false for a learner, and for a node that is joining, draining or being removed.
	Eligible bool
	// Draining is set if its replicas must move. If Removing is set too, a replica for which there
	// is no other node leaves without a replacement.
	Draining, Removing bool
	// Silent is how long it has not responded, or has been aside; 0 if it counts.
	Silent time.Duration
	Uptime time.Duration
	// FreeBytes is the disk space that new replicas may use; negative if it is unknown.
	FreeBytes int64
	// State and Memory are its state on disk and in memory, once its joining replicas are complete.
	State, Memory Usage
	// AtLimit is set while it rejects writes for lack of disk space or memory.
	AtLimit bool
	// Unwell is set while it is slow or aside.
	Unwell bool
}

// Usage is a number of bytes and their limit, which is 0 if there is none.
type Usage struct {
	Used, Limit int64
}

// Role is the role of a replica.
type Role uint8

// The roles, in the order in which a replica has them.
const (
	Joining Role = iota + 1
	Voting
	Leaving
)

// Replica is a replica of a shard.
type Replica struct {
	ID   uint64
	Node string
	Role Role
	// Replaces is the replica that leaves when this joining one votes, or 0.
	Replaces uint64
	// Lost is set if its node was replaced or removed, so its data is gone.
	Lost bool
	// Quarantined is set while its node rebuilds it.
	Quarantined bool
	// Needed is set if it replicates although its node is aside.
	Needed bool
}

// Shard is a shard with its replicas.
type Shard struct {
	ID       uint64
	Replicas []Replica
	// System marks the system shard. Its replicas never move and do not count, but its leader does.
	System bool
	// Creating is set until the shard is active. Its replicas count, but nothing of it moves.
	Creating bool
	// Leader is the name of the leading node, empty if there is none. Pinned keeps it in place.
	Leader string
	Pinned bool
	// Bytes and MemoryBytes are the size of a replica on disk and in memory.
	Bytes, MemoryBytes int64
}

// Kind is the kind of a change.
type Kind uint8

const (
	// Add adds a joining replica on Node, which replaces Replica unless that is 0.
	Add Kind = iota + 1
	// Retire makes Replica leave.
	Retire
	// Lead transfers the leadership to Node.
	Lead
)

// Change is one step for one shard.
type Change struct {
	Kind    Kind
	Shard   uint64
	Node    string
	Replica uint64
	// Reason is a short phrase for operators, such as "node n2 is draining".
	Reason string
}

// Result is what to do now.
type Result struct {
	// Changes has at most one change per shard. They may be carried out in any order.
	Changes []Change
	// Blocked says, by shard, why a necessary move cannot begin.
	Blocked map[uint64]string
}
