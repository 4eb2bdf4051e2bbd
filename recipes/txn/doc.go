// Package txn has transactions: guards, comparisons, and two lists of operations on keys, locks, terms and jobs.
//
// A transaction is planned and then run (txn.go). The plan checks the guards (guard.go), evaluates the comparisons
// (compare.go) and checks the operations, all on the state before the transaction and at every depth of nesting. The run
// then applies the operations in order, each through the rule of its recipe.
//
// # Invariants
//
//   - All operations take effect in one revision, or none does.
//   - A key changes at most once, because it has one version for each revision (duplicate.go).
//   - No operation ends what an earlier operation of the transaction was granted. The token is the transaction's
//     revision, so the next holder would get the same token.
//   - The result has a bounded size, because every replica computes and stores it.
//
// A transaction that only reads is a query (read.go).
package txn
