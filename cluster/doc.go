// Package cluster runs a node: its Raft replicas, the route to the leader of each shard, and its
// membership. It orders and carries commands. It interprets them only where the cluster's own state
// requires it: to batch them, and to reject growth at a limit.
//
// This package is a facade. It starts and stops the components and delegates to them. Each is a package
// that owns its state and goroutines. They form six groups under internal/, and each may import only
// package api and those listed before it:
//
//	raft: this node's replicas
//	  transport       Raft messages between nodes
//	  logfile         the files of the Raft log
//	  raftdb          the store of the Raft log
//	  enginesettings  rejects files that would change Dragonboat's settings
//	  datadir         the data directory and the node's identity
//	  leader          the batches, epoch, log clock and timers of a shard that this node leads
//	  replica         Dragonboat, and this node's replicas
//
//	peer: what this node knows of the others
//	  catalog         the cached node, namespace and shard tables
//	  peers           clients for the other nodes, and their latest statuses
//	  timekeeper      the cluster time
//	  locator         the leader of each shard
//
//	serve: reads and writes
//	  reader          queries and events of any shard, from this node or another
//	  diskspace       this node's free space and quota
//	  quota           the sizes and write rates of namespaces
//	  admission       which commands are logged at a limit
//	  router          commands to their leader
//	  system          namespaces and permissions
//
//	members: which nodes take part, and which of them lead
//	  bootstrap       founding or joining with an empty data directory
//	  leadership      leadership transfers
//	  failover        early elections after a leader's process has ended
//	  fitness         whether this node is slow or steps aside, and its handovers
//	  membership      adding, removing and replacing members
//	  registration    this node's registration, probes and conflicts
//	  upgrade         the activation of a new command format
//
//	placement: which nodes have which shard
//	  planner         where replicas and leaders go; a pure function
//	  reconciler      replicas and Raft memberships that agree with the shard table
//	  governor        changes of the shard table, and the balance of leaders
//
//	recover: backups and disasters
//	  seed            the first snapshot of a restored replica
//	  founders        the agreement of the nodes that start a restored cluster
//	  recovery        restore, conversion, --force-new-cluster
//	  repair          the replacement of a damaged replica
//	  backups         backups, and the restore of a namespace
//
// Above them, internal/peerport is the server for the other nodes.
//
// # The path of a command
//
//	Propose ─┬─ this node leads ──▶ leader ──▶ one log entry ─▶ Raft
//	         │                         ▲                         │
//	         └─ another leads ─▶ forwarder ══ stream ══▶ its     ▼
//	                                           peer port      Machine.Update
//	caller ◀── its index in the entry ◀── Results, by batch ID ──┘
//
// An outcome stays unknown only if a node stops, skips log entries by a snapshot, or cannot reach
// the leader that it sent a command to, or if the caller's context is done. Commands with a request
// ID are retried until then.
package cluster
