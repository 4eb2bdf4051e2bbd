// Package recipes holds the rules of every recipe: pure functions from a state
// and a command to a result.
//
// # What a rule is
//
//	func AcquireMutex(tx Tx, cmd *logv1.AcquireMutex) (*logv1.AcquireMutexResult, *logv1.Refusal)
//
// Each call is one command and one commit. A rule only reads and writes records through
// Tx: it uses no clock but tx.Clock(), no randomness, no goroutines and no map
// iteration. So every replica that applies the same log reaches the same state. A
// refusal is a result like any other and has the reason why nothing was done. A broken
// invariant panics, because otherwise the replica would silently diverge.
//
// # Sessions and what they own
//
// A session is a lease that its client renews. Everything that a session holds, waits
// for, has claimed or has registered is listed under it (owned.go). So when a session
// ends, the same commit releases everything and grants it to the first waiter.
//
// # Waits
//
// A wait is a ticket (ticket.go): a position in a wait queue, numbered by the revision that
// created it. It ends with exactly one TicketEvent.
//
//	            granted
//	          ┌─────────▶ GRANTED ──── until a minute after the hold
//	WAITING ──┤ bound passed ▶ TIMED_OUT ─┐
//	          │ canceled ────▶ CANCELED ──┤ forgotten after a minute
//	          └ session ended ▶ SESSION_LOST ┘
//
// # Time
//
// A session counts as ended as soon as its deadline has passed, even if the command
// that removes it is not applied yet: it can do nothing, and nothing is granted to it.
//
// Everything that happens later is a timer (timer.go) in one table ordered by due time.
// The leader proposes ExpireTimers when its clock passes the first one. The timer's
// rule checks its record again, so an outdated timer does nothing.
package recipes
