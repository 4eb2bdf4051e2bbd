// Package datadir owns a node's data directory: its layout, its lock, and the small files that
// identify the node. It starts no goroutines and may import only package api.
//
//	identity        the node's identity and, with placement, its replicas
//	starts          the starts of the node that this directory has seen
//	superseded      present if the node must not serve as a second cluster (package bootstrap)
//	LOCK            held by the process that uses the directory
//	raft/           Dragonboat's Raft log for all shards; may be a link (waldir.go)
//	sm/S-R/         the state machine of replica R of shard S
//	sm/S-R.applied  its last applied index (package replica)
//	prepared/       restored or converted data, until the founders agree (package recovery)
//	founder         the data that the node began with, and the founders' agreement
//	reborn/         new data that will replace the current data (exchange.go)
//	before-ID/      the data that it replaced
//	journal/        who had each lock, term, instance and partition
//	scratch/        temporary files of requests
//	fixtures/       the certificate of --auto-tls (internal/security/secure)
package datadir
