// Package cluster runs a node: its Raft replicas, the route to the leader of each shard, and its
// membership. It orders and carries commands. It interprets them only where the cluster's own state
// requires it: to batch them, and to reject growth at a limit.
//
// This package is a facade. It starts and stops the components and delegates to them. Each lives in
// a package under internal/, owns its state and goroutines, and may import only package api and
// those listed before it:
//
//	planner       where replicas and leaders go; a pure function
//	datadir       the data directory and the node's identity
//	raftdb        the store of the Raft log
//	replica       Dragonboat, and this node's replicas
//	catalog       the cached node, namespace and shard tables
//	peers         clients for the other nodes, and their latest statuses
//	locator       the leader of each shard
//	reader        queries and events of any shard, from this node or another
//	diskspace     this node's free space and quota
//	quota         the sizes and write rates of namespaces
//	admission     which commands are logged at a limit
//	router        commands to their leader
//	leadership    leadership transfers
//	failover      early elections after a leader's process has ended
//	fitness       whether this node is slow or steps aside, and its handovers
//	membership    adding, removing and replacing members
//	reconciler    replicas and Raft memberships that agree with the shard table
//	governor      changes of the shard table, and the balance of leaders
//	registration  this node's registration, probes and conflicts
//	upgrade       the activation of a new command format
//	system        namespaces and permissions
//	recovery      restore, conversion, --force-new-cluster
//	backups       backups, and the restore of a namespace
//	bootstrap     founding or joining with an empty data directory
//	peerport      the server for the other nodes
//
// # The path of a command
//
//	Propose ─┬─ this node leads ──▶ leader ──▶ one log entry ─▶ Raft
//	         │                         ▲                         │
//	         └─ another leads ─▶ forwarder ══ stream ══▶ its     ▼
//	                                           peer port      Machine.Update
//	caller ◀── its place in the entry ◀── Results, by batch ID ──┘
//
// Package leader batches commands into log entries, claims epochs, keeps the log clock and expires
// timers.
//
// An outcome stays unknown only if a node stops, skips log entries by a snapshot, or cannot reach
// the leader that it sent a command to, or if the caller's context is done. Commands with a request
// ID are retried until then.
package cluster
