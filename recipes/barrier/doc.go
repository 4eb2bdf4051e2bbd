// Package barrier lets parties wait for each other, in rounds. docs/promises.md has the guarantees.
//
//	           all have entered            all have left
//	GATHERING ──────────────────▶ BEGUN ──────────────────▶ over
//	    └───────────────────────────┴── a break ──────────▶ over, and every party is notified
//
// # Records
//
//	Barrier       the rounds, each with its counts and its policy for lost parties (round.go)
//	BarrierParty  the parties in a round that has begun
//	Place         the waits to enter and to leave, by round
//
// A barrier that nobody is at has no record. A round's number is the revision that created it.
//
// # Invariants
//
//   - A round begins only with as many live, different parties as it needs. A crashed party's session outlives it, and
//     its restart would count twice. So a party may have to renew before its round begins (confirm.go).
//   - A party that is lost follows the round's policy: the others wait for a replacement, go on without it, or are all
//     released with an error.
//   - A lost party that enters again with its identity is the same party (rejoin.go). Otherwise it would wait in the next
//     round, while its own round waits for it.
package barrier
