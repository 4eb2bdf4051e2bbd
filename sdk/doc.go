// Package conclave is the Go client of Conclave, a coordination service: locks,
// elections, queues, a service registry and versioned keys. The service decides
// each change in one commit.
//
//	c, err := conclave.Dial(ctx, []string{"http://127.0.0.1:7400"})
//	s, err := c.NewSession(ctx, conclave.WithTTL(10*time.Second))
//	err = s.Mutex("invoice/42").Do(ctx, func(ctx context.Context, h *conclave.Hold) error {
//		_, err := c.Put(ctx, "invoice/42/state", "sent", h.Guard())
//		return err
//	})
//
// # Guarantees
//
//	a Put, Delete or Txn that returns   is on the disks of a majority
//	nil                                 of the nodes
//	a retried mutation                  takes effect once, because retries
//	                                    carry the same request ID
//	a read                              is linearizable, unless Serializable
//	                                    is set
//	the context of a Hold, Term or Job  is done before another session can get
//	                                    the grant, even if no packet arrives,
//	                                    unless an administrator intervenes
//	a token                             is greater than every earlier token;
//	                                    Guard makes the service check it
//	a place in line                     survives reconnects and node failures,
//	                                    and ends with its session
//	a Watch                             is ordered and without gaps, or ends
//	                                    with ErrCompacted
//
// # Sessions
//
// A session is a lease that the SDK renews. Every hold, wait, claim and
// registration belongs to a session and ends with it.
//
//	            renewal acknowledged
//	               ┌─────────┐
//	NewSession ─▶ LIVE ──────┘
//	               │
//	               ├─ hold-until passes without an acknowledged ─▶ ErrSessionExpired
//	               │  renewal
//	               ├─ the service reports that the lease is gone ▶ ErrSessionLost
//	               └─ Close, Detach, Client.Close ───────────────▶ ErrSessionClosed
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
// # Things with names
//
// A Client has a method for each kind of thing with a name: Barrier, Counter, Election, Gate,
// Group, Mutex, Queue, Rate, Schedule and Service. They send nothing; what they return can be looked
// at, most with Info, and changed by administrators. What belongs to a session is in the methods of
// the same kinds that Session has.
//
// # Errors
//
// Every refusal by the service is an *Error and matches one of this package's
// Err variables with errors.Is. Failures that a retry may cure (a node that
// stops, a missing majority) are retried until the caller's context is done, so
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
