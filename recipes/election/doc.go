// Package election has leader elections. docs/promises.md has the guarantees.
//
// # States
//
//	           campaign              resign, or the session ends
//	NO LEADER ──────────▶ LED ─────────────────────────────────────▶ NO LEADER, or LED by the first
//	                       │ an administrator hands over                  ▲ candidate in the same commit
//	                       ▼                                              │
//	                    PENDING ── the former leader resigns, its session ┘
//	                               ends, or one TTL passes
//
// # Records
//
//	Election           the leader with its term and value, the number of candidates, and the last handover
//	ElectionCandidate  the candidates, by priority and then by ticket
//
// An election without a leader, candidates or a recent handover has no record.
//
// # Invariants
//
//   - There is at most one leader. Its term is the revision of the commit that elected it, so terms only rise and are
//     fencing tokens.
//   - Only the leader, an administrator, a time limit (time_limit.go) or the end of the session ends a term. A candidate
//     never does, whatever its priority.
//   - Unless a handover is pending, an election with a live candidate has a leader: the commit that ends a term begins
//     the next (queue.go).
//
// A handover ends the term at once, so the leader's guards fail. But the leader runs until it learns of that, so the
// next term waits for it (handover.go).
package election
