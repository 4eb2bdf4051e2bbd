// Package queue has job queues. docs/promises.md has the guarantees.
//
// # States of a job
//
//	           ┌────────── nack, expiry, time limit: backoff ──────────┐
//	           ▼                                                       │
//	enqueue ▶ DELAYED ── time passes ──▶ READY ── claim ──────────▶ CLAIMED ── ack ──▶ DONE, or removed
//	           ▲                         ▲ ▲ ◀─ session ends, return ──┤
//	           │  its turn in the group  │ │                           └─ no attempt left ──▶ DEAD
//	        BLOCKED ─────────────────────┘ └────────────────────── kick ───────────────────────┘
//
// A new job starts as ready, delayed or blocked. A burial makes an unfinished job dead, and a cancellation removes
// a job in any state.
//
// # Records
//
//	Queue                the counts by state, the last job ID, the policy, a pause and the queue's timer
//	Job, JobBody         a job, and its body apart from it, so that a change of state does not rewrite the body
//	JobReady, LanedReady the ready jobs by priority and ID (index.go)
//	JobState             the jobs in the other states by ID
//	JobCompletion        the done jobs in the order of their acks
//	QueueWaiter          the waiting workers, by ticket (wait.go)
//
// A claim also has a timer and is an owned item of its worker's session. The jobs of one claim share those records as a
// claim set (claim_set.go). The files for groups, lanes, suspects and outcomes list their own tables, and keys.go builds
// the common keys.
//
// # Invariants
//
//   - A job is in exactly one state. Only setState and clearState (job.go) change it, together with its indexes, its
//     timer and the counts.
//   - No live worker waits while a job can be claimed. A command opens the queue, changes jobs and closes it, and close
//     serves the waiting workers (queue.go). So a new claim never overtakes a waiting one. After a resume, which may
//     free any number of jobs, the queue's timer serves them in steps.
//   - A worker acts on a claim only with the current receipt (claim.go, finish.go). The receipt is the revision of the grant,
//     so it is a fencing token.
//   - A claim reads only the heads of indexes, so its cost does not depend on the backlog. A job that waits for its group
//     or its time is therefore not ready, and a paused lane is not in the order of lanes (lane_pause.go).
//   - Job IDs never repeat, also after a deletion or a restore (restore.go).
//
// # Which job is next
//
// Each of these mechanisms only narrows what the one before it offers:
//
//  1. A group lets one of its jobs be ready or claimed, and blocks the others (group.go).
//  2. The queue as a whole may be held by a pause, its limit of running jobs, its rate (flow.go), or a lack of space for
//     results (space.go).
//  3. Among the lanes that are not paused or at their limit, the one with the fewest claims has the turn (lane.go).
//  4. Within that lane, the highest priority wins, and then the lowest ID.
//  5. If that job has repeatedly lost its worker, it goes only to a process that runs no other such job. Otherwise it is
//     delayed briefly (suspect.go).
//
// # When an attempt counts
//
// An attempt counts unless its worker may never have received the job. If a job is granted to a worker that has waited, or ahead of a
// free handler (ahead.go), or for its last attempt, the claim is unconfirmed until the worker's first extension. The loss
// of an unconfirmed claim returns the attempt. A worker may start the job before it confirms, except in the last attempt,
// with a short time limit, or after such a claim was lost. So a job that crashes its worker is still dead in the end.
//
// Jobs are claimed ahead only where mechanisms 2, 3 and 5 do not apply, because a job that waits in a worker would
// escape them.
//
// # After the end
//
// A job's end frees its group's turn and its deduplication ID (dedup.go). A done job is kept if it has a result or a
// retention time. After its removal the queue can still tell a producer how it ended (outcome.go). The stored response
// of a claim has only IDs, and a retry gets the jobs that are still claimed (response.go).
//
// Administrators kick jobs (ready.go), and change many in bounded steps (bulk.go, walk.go). query.go and search.go only read.
package queue
