// Package conclave is the Go client of Conclave, a coordination service. Its three
// main uses are service discovery, locks and leader election. Each needs a client:
//
//	c, err := conclave.Dial(ctx, nil, conclave.FromEnv()) // 127.0.0.1:7400 by default
//	defer c.Close()
//
// Register an instance of a service, and call the service from any process:
//
//	web, err := c.Register(ctx, "web", "10.0.0.7:8080")
//	defer web.Deregister(ctx)
//
//	client := http.Client{Transport: c.Balancer("web").Transport(nil)}
//	res, err := client.Get("http://web/hello")
//
// Run code under a lock. The guard rejects the write if the lock was lost:
//
//	err = c.Mutex("invoice/42").Do(ctx, func(ctx context.Context, h *conclave.Hold) error {
//		_, err := c.Put(ctx, "invoice/42/state", "sent", h.Guard())
//		return err
//	})
//
// Run code only while this process is the leader:
//
//	err = c.Election("scheduler").Run(ctx, "10.0.0.7:8080", func(ctx context.Context, t *conclave.Term) error {
//		return schedule(ctx) // ctx is canceled when the term ends
//	})
//
// The client also has job queues and versioned keys. The service applies each
// change in one commit.
//
// # Guarantees
//
//   - A Put, Delete or Txn that returns nil is on disk on a quorum of the replicas.
//   - The SDK's retries are idempotent, because they carry the same request ID.
//   - A read is linearizable, unless Serializable is set.
//   - When a session expires, the context of a Hold, Term or Job is done before another
//     session can get the grant, even if no packet arrives. docs/promises.md lists the
//     events that do not wait for the holder, such as a break by an administrator.
//   - Fencing tokens increase with each grant, and a Guard makes the server check one.
//   - A position in a wait queue survives reconnects and node failures, and ends with
//     its session.
//   - A Watch is ordered and has no gaps, or ends with an error such as ErrCompacted.
//
// # Sessions
//
// A session is a lease that the SDK renews. Every hold, wait, claim and
// registration belongs to a session and ends with it. The client opens sessions as needed, and
// new ones after an outage, so Client.Mutex, Client.Register, Queue.Work and the others are safe
// from any goroutine. They take the options of a session, such as WithTTL. NewSession opens an
// explicit session, which is one holder, and ties several grants or keys to one lease.
//
//	            renewal acknowledged
//	               ┌─────────┐
//	NewSession ─▶ LIVE ──────┘
//	               │
//	               ├─ hold-until passes without an acknowledged ─▶ ErrSessionExpired
//	               │  renewal
//	               ├─ the service reports that the lease is gone ▶ ErrSessionLost
//	               ├─ Close, Detach ─────────────────────────────▶ ErrSessionClosed
//	               └─ Client.Close ──────────────────────────────▶ ErrClosed
//
// Hold-until is
//
//	send time of the last acknowledged renewal + TTL − margin
//
// by the monotonic clock of this process, where margin is
// min(TTL/10, max(1 s, TTL/100 + 100 ms)), unless WithGrace sets a longer one.
// The service counts the TTL from the commit of the renewal, which is later than
// its sending, so hold-until comes first even if the rates of the two clocks
// differ by 1 %. When a stopped or suspended process
// resumes, Held and the Err method of this package's contexts report the loss
// immediately, because they check the clock. Done, and contexts that the
// application derived, follow within 50 ms.
//
// Session.Context ends with the session. The contexts of holds, terms and jobs
// derive from it, and also end when an administrator breaks or hands over the
// grant. context.Cause returns the reason: an *Error that matches ErrLost.
//
// A break does not wait for the holder. Every renewal checks the session's grants,
// and counts only if that succeeds, so the holder's context ends at its next
// renewal, and within one TTL if it reaches no node. A stream usually reports the
// break much sooner. Until then, only a Guard or the token protects a write.
//
// # Resources
//
// A Client has a method for each resource type: Barrier, Counter, Election, Gate, Group, Mutex,
// Queue, Rate, Schedule and Service. Each returns a handle without contacting the cluster,
// as do Locks, Partitions and Semaphore.
//
// # Errors
//
// Every rejection by the service is an *Error and matches one of this package's
// Err variables with errors.Is. Transient failures (a node that
// stops, quorum loss) are retried until the caller's context is done, so
// give calls a context with a deadline. The error then matches both the context's
// error and the last failure; if a mutation may have taken effect, it matches
// ErrOutcomeUnknown.
//
// # Iterators
//
// Watch, Observe, Jobs and WatchInstances run until the loop exits or an error
// occurs. The error, including that of a done context, is the last value
// yielded; they never stop silently.
//
// # Concurrency
//
// All types are safe for concurrent use unless stated otherwise.
package conclave
