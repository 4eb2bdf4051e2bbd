// Package mutex has locks: exclusive holds, shared holds for read-write locks and semaphores, and requests for several
// mutexes at once. docs/promises.md has the guarantees.
//
// # States
//
//	          grant                      release, or the session is closed
//	FREE ───────────────▶ HELD ─────────────────────────────────────────▶ FREE, or HELD by the
//	  ▲                     │ the session expires with a lock-delay,      first waiter in the
//	  │ the delay passes,   ▼ or an administrator breaks the hold         same commit
//	  └─ nobody waits ── DELAYED ── the delay passes ─▶ HELD
//
// An expiry without a lock-delay hands the mutex on as a release does.
//
// A request is for the whole mutex, or for some of the units that may be in use at a time (capacity.go). A reader
// takes one unit, and a semaphore is a mutex of which all holders take units. Each such share has a slot, and goes
// through the states above on its own.
//
// # Records
//
//	Mutex        the exclusive holder, the units in use, the number of waiters, a delay, a limit and the last break
//	MutexShare   one for each share, by slot
//	MutexWaiter  the wait queue, by ticket
//	MutexKept    for each mutex, the waits that keep a hold of it
//
// A free mutex without waiters, a limit or a recent break has no record (record.go).
//
// # Invariants
//
//   - An exclusive hold excludes all others, and shares never exceed their capacity. The function fits decides
//     that, except for an upgrade, which requires the only share.
//   - A token is the revision of its grant, so it is higher than the tokens of earlier commits (hold.go). A guard or a
//     database can therefore reject a former holder.
//   - A mutex is never free while its first live waiter fits it, except during a delay. Every end of a hold, a wait or a
//     delay therefore goes through grantAndSave (queue.go), and waiters never race.
//   - Nobody passes an earlier waiter of the same queue. The exceptions are an upgrade (change.go) and a request that already
//     shares the mutex: the earlier waiters wait for those callers, so both would wait forever.
//   - The cost of a handoff depends on the number of waiters that it admits, and not on the length of the queue.
//
// # How the mechanisms interact
//
// A separate request is a holder of its own, so a session can have many waits and holds of one name. Only its token or its
// request ID ends one of them (request.go).
//
// A request for several mutexes (mutex.go) holds none while it waits, so two of them cannot deadlock. It waits in one
// queue at a time, and keeps its ticket when it moves. When its turn comes at one mutex while another is busy, the first
// is reserved for it for a while, so that it does not starve. A reservation is a delay that only earlier tickets may pass.
//
// A request names the holds that it keeps while it waits. If those close a cycle in which no other wait has a timeout,
// the request is rejected (deadlock.go). The graph that administrators see is wider, and decides nothing (query_graph.go).
//
// A holder may still be running when it loses its hold. After an expiry, a lock-delay keeps the mutex free for its
// requests in flight (release.go). After a break, the next holder also waits for the release, or one TTL (break.go).
// A time limit ends a hold by such a break (time_limit.go). report.go has the events and rejections, and query.go the queries.
package mutex
