// Package remote is both ends of ReplicaService, by which a node reads, follows and saves another
// node's replica of a shard. Every response has the replica's position, taken after its data, so that
// the caller learns of a revocation before it passes on anything that was written after it.
//
// It may import api, replica and peers. Its goroutines end with its calls.
package remote
