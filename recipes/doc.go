// Package recipes decides every command and query: it calls the rule that a recipe has for it.
//
// A rule is a pure function from a state and a command to a result. Package core says what a rule may do, and has
// the sessions, waits and timers that all recipes use. Each recipe is a package below this one:
//
//	mutex      locks, read-write locks and semaphores
//	election   leader elections
//	registry   service registration
//	lease      leases and sessions, as clients see them
//	queue      job queues
//	schedule   jobs at certain times; uses queue
//	partition  partitions that are divided among members
//	barrier    barriers with rounds
//	counter    counters, IDs and latches
//	rate       rate limits; queue uses its bucket
//	kv         keys, and the compaction of their history
//	txn        transactions over keys, locks, terms and jobs
//	transfer   imports and exports of keys
//	auth       users, roles and permissions
//	system     nodes, shards and namespaces; uses auth
//
// To read a recipe, start with its doc.go. If it adds anything to package core, its recipe.go lists what.
//
// [Decide] applies a command and [Answer] answers a query; dispatch.go, which is generated, finds the rule.
// [Catalog] lists the recipes for package core, and restore.go takes them through a restore. Package model is
// a plain state to run rules on, and package test runs the transcripts in testdata.
package recipes
