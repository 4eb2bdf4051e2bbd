// Package core has what all recipes build on: the transaction, sessions, tickets, timers and stored responses.
// It imports no recipe. A recipe describes what it adds in a [Recipe], which core finds through [Reader.Recipes].
//
// # Rules
//
//	func AcquireMutex(tx core.Tx, cmd *logv1.AcquireMutex) (*logv1.AcquireMutexResult, *logv1.Refusal)
//
// Each call is one command and one commit. A rule reads and writes records only through [Tx] (tx.go, record.go). It
// uses no clocks but those of Tx, no randomness, no goroutines and no map iteration, so every replica that applies the
// same log reaches the same state. A rejection is a result like any other, and the caller rolls the changes back. A
// broken invariant panics, because otherwise the replica would silently diverge.
//
// Old log entries must replay as they first did. A rule that changes therefore branches on [Since], and keeps its
// former behavior and its texts. A file named replay.go has code that only old entries and their records need.
//
// # Sessions
//
// A session is a lease that its client renews (session.go). Everything that it holds, waits for, has claimed or has
// registered is listed under it as an owned item (owned.go). When the session ends, the same commit drops its waits,
// releases its holds and grants them to the next waiters (session_end.go).
//
//	        renew
//	       ┌─────┐    deadline passes           ExpireTimers
//	grant ─┴▶ ALIVE ───────────────────▶ EXPIRED ───────────┬──▶ gone
//	            └────────────── revoke ─────────────────────┤     ▲ last step
//	                                   it owns very much    └▶ ENDING
//
// An expired session cannot be renewed, and nothing is granted to it ([LeaseAlive]). Its holds stay current until the
// leader removes it: they block others, pass guards and can be released. If a session owns too much for one command
// (work.go), it is ending for several commits (session_cleanup.go). After a restore, a session is ending for one TTL
// (session_linger.go). The holds of an ending session block others, but pass no guard ([SessionEnding]).
//
// A grant is an owned item with a token. The token is the revision of the commit that granted it, so tokens only rise.
//
// # Waits
//
// A wait is a ticket (ticket.go), numbered by the revision that created it. It ends with exactly one TicketEvent.
//
//	          ┌ granted ───────▶ GRANTED ────── kept until a minute after the hold
//	WAITING ──┼ bound passed ──▶ TIMED_OUT ───┐
//	          ├ canceled ──────▶ CANCELED ────┼ kept for a minute
//	          └ session ended ─▶ SESSION_LOST ┘
//
// The outcome is kept so that a caller who reconnects can read it. A [WaitQueue] serves waiters by priority and
// arrival, and a [WaitKind] orders them by a number that the recipe chooses.
//
// # Timers
//
// Everything that happens later is a timer (timer.go), in a table that is ordered by due time. The leader proposes
// [ExpireTimers] when its clock passes the first timer. A recipe must disarm a timer that becomes outdated, or check its
// record again when the timer fires. The deadlines of leases have their own table. So have the timers that remove
// retained jobs, tickets and responses, which are not kept in memory (timer_cold.go).
//
// # Stored responses
//
// A command with a request ID is applied at most once ([Once]). Its result is stored until the client acknowledges it
// or has been idle for an hour, and a retry gets that result. A fingerprint of the command detects an ID that is
// used for a different request (response_fingerprint.go).
//
// The other files have what several recipes share: the checks of a session's user (caller.go), owner metadata (card.go),
// key columns (column.go), listings (names.go, page.go) and the record of restores (restore.go).
package core
