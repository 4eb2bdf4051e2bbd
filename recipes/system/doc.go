// Package system has the cluster's own records, in the system's namespace: nodes, shards and namespaces. A rule records
// what should be, and package cluster then changes the Raft groups to match.
//
// # Records
//
//	NodeRecord       a node, its data directory and its stage (system.go, members.go)
//	ShardRow         with a placement policy, the replicas of a shard (placement.go, shard.go)
//	NamespaceRecord  a namespace, its shard and its quota (namespace.go); count.go derives their numbers
//	DeletedName      the names of deleted namespaces (reuse.go)
//	SystemRecord     the last IDs, and the placement policy
//
// Those files have the state diagrams of nodes and replicas.
//
// # Invariants
//
//   - A node's name belongs to one data directory, and to its latest copy. Another directory would have forgotten its votes.
//   - One node changes at a time, and a shard keeps enough voters, whatever a planner proposes.
//   - IDs of replicas, shards and namespaces never repeat, also after a restore (restore.go). A namespace that reuses a
//     name continues above the tokens of the former one.
package system
