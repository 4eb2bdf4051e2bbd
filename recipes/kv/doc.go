// Package kv has the rules for keys: puts, deletes, reads, and the compaction of their history. The versions themselves
// are stored behind [core.Tx], by package statemachine/mvcc.
//
// # Invariants
//
//   - A put always takes a revision, and a delete only if it removes a key, as in etcd.
//   - A key can be attached only to a live lease, and is deleted in the commit that ends the lease.
//   - A compaction makes the history unreadable at once, but a timer removes it in steps (compact.go). So no command takes
//     long, and reads do not depend on the progress.
package kv
