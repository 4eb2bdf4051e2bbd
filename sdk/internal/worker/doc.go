// Package worker claims jobs for a session, keeps their claims alive, runs their handlers and reports their
// outcomes. Package conclave wraps Worker and Job in its public types of the same names.
//
// A Client has what outlasts a session, and a Session has the claims of one lease (session.go). A Worker claims from
// one queue (worker.go). Each Job is a grant of package grant, with its own deadline (job.go).
//
// # The life of a job
//
//		requested ──> claimed ──> running ──> finishing ──> finished
//		    │            │           │            │
//		    └─────┬──────┘           └─────┬──────┘
//		          v                        v
//		       returned                   lost
//
//	  - Requested: a request waits for jobs, or claims them in the transaction that acks other jobs (request.go).
//	  - Claimed: the keeper extends each claim when half of its time is left (keeper.go, schedule.go). The first
//	    extension also confirms a claim that the service has granted after a wait.
//	  - Running: the application has the job, from Claim, in the loop of Each, or in a handler of Work.
//	  - Finishing: one caller at a time reports an ack, a nack or a burial (outcome.go). If its context ends first,
//	    the request continues in the background.
//	  - Returned: a job that the application never started goes back to its queue and keeps its attempt (return.go).
//	  - Lost: the deadline or the time limit has passed, the service has ended the claim, or the session has ended.
//
// # Work
//
// Work has a slot for each handler, and claims jobs for the free slots (work.go). A pool runs the handlers, and
// abandons a handler that ignores its canceled context (pool.go). The acks of handlers that finish together share one
// transaction, which also claims the next jobs for their slots (slots.go). If handlers are faster than a commit, the
// transaction claims further jobs ahead, which wait for a slot for at most 200 ms (ahead.go).
//
// # What always holds
//
//   - A job's context ends before its claim can expire, because the deadline counts from the request and not from
//     the response. A nack or a burial ends the context before it is sent. So no two workers run a job at once,
//     unless another client ends the claim, or the code ignores its context.
//   - A claim whose job the application does not get is returned, also if its response arrives after the caller has
//     left. Before a closed session is revoked, Settle looks for the claims of requests that got no response.
//   - A job that may have made its worker exit is not returned. It loses an attempt, and so is dead in the end.
//   - A slot is with Work, with one handler, with one request in flight, or counted in slots.free. So at most n
//     handlers run, apart from abandoned handlers, whose number is limited too.
//
// docs/contributing/client-protocol.md has the rules that the workers of all languages follow.
package worker
