package conformance

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

func (r *rig) counted(want int64) {
	info, err := r.root.Counter("c").Info(r.brief())
	r.must(err)
	r.require(info.Value == want, "the counter is at %d, want %d", info.Value, want)
}

func noQuorum(c *proxy.Call) {
	c.Reject(connect.CodeUnavailable, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_NO_QUORUM})
}

// avoidsFailedLeader checks that a client does not return to a node with a fault, although the other nodes
// name it as the leader. The Go SDK reads such names only from pipelines, which the proxy rejects, so it also
// has TestFailedLeaderIsAvoided.
func avoidsFailedLeader(fault proxy.Handler) func(*rig) {
	return func(r *rig) {
		var leader, faults atomic.Int64
		leader.Store(-1)
		method, send := "AddCounter", func() { r.do("add", fields{"name": "c", "timeout_ms": 6 * time.Second}) }
		if r.client == wrapper { // only a worker makes several calls
			worker := r.work(1)
			method, send = "Txn", func() { // the ack, which also claims the next job
				id := r.enqueue(conclave.WithRetain(time.Hour))
				r.do("finish", fields{"of": worker, "job": worker.event("job").Job})
				r.jobIn(id, conclave.JobDone)
			}
		}
		r.Handle(method, func(c *proxy.Call) {
			leader.CompareAndSwap(-1, int64(c.Node))
			if int64(c.Node) == leader.Load() {
				faults.Add(1)
				fault(c)
				return
			}
			res := c.Fetch()
			res.NameLeader(r.URLs[leader.Load()])
			c.Reply(res)
		})
		for range 4 {
			send()
			r.elapse(time.Second / 2)
		}
		r.require(faults.Load() == 1, "the failed leader got %d calls, want 1", faults.Load())
	}
}

// callCases are about request IDs, retries, logins and namespaces.
var callCases = map[string]func(*rig){
	"LostResponse": func(r *rig) {
		for _, method := range []string{"AddCounter", "Enqueue"} {
			_, deliver := r.delay(method)
			deliver <- false
		}
		r.do("add", fields{"name": "c"})
		r.counted(1)
		r.do("enqueue", fields{"name": "q", "value": "once"})
		stats, err := r.root.Queue("q").Stats(r.brief())
		r.must(err)
		r.require(stats.Ready == 1, "%d jobs were enqueued", stats.Ready)
	},

	// A node that is behind rejects the retry of a request that another one has accepted.
	"NotUpgradedAfterAnUnknownOutcome": func(r *rig) {
		notUpgraded := func(c *proxy.Call) {
			c.Reject(connect.CodeFailedPrecondition, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_NOT_UPGRADED})
		}
		r.Once("AddCounter", func(c *proxy.Call) {
			c.Fetch()
			r.Once("AddCounter", notUpgraded)
			c.Abort()
		})
		r.do("add", fields{"name": "c"})
		r.counted(1)
		r.Once("AddCounter", notUpgraded)
		r.start("add", fields{"name": "c"}).fails("NOT_UPGRADED")
	},

	// Without done_below, a client's 10,001st request is rejected. A wait must not hold it back.
	"DoneBelow": func(r *rig) {
		r.take("m")
		r.start("lock", fields{"name": "m"})
		r.waiters("m", 1)
		for range 30 {
			r.do("put", fields{"key": "k", "value": "v"})
		}
		puts := r.Calls("Put")
		id := puts[len(puts)-1].Request.(*conclavev1.PutRequest).GetRequestId()
		r.require(id.GetDoneBelow() > 20 && id.GetDoneBelow() <= id.GetSequence(), "the last request ID is %v", id)
	},

	"OpenRequestIsNotDone": func(r *rig) {
		arrived, deliver := r.delay("AddCounter")
		first := r.start("add", fields{"name": "c"})
		r.await("the first request", arrived)
		for range 3 {
			r.do("add", fields{"name": "c"})
		}
		deliver <- false
		first.ok()
		r.counted(4)
	},

	"Fork": func(r *rig) {
		hold := r.lock(ttl)
		r.require(!r.do("fork", fields{"of": hold, "name": "c"}).Held, "the child has inherited the hold")
		r.do("add", fields{"name": "c"})
		r.counted(2)
		r.elapse(ttl / 2)
		r.require(hold.held() && r.mutex("m").Hold != nil, "the parent has lost its hold")
		r.do("release", fields{"of": hold})
	},

	"NextNode": func(r *rig) {
		for i, fault := range []proxy.Handler{(*proxy.Call).BadGateway, (*proxy.Call).Abort, noQuorum} {
			r.Handle("AddCounter", func(c *proxy.Call) {
				if c.Node == i {
					c.Pass()
				} else {
					fault(c)
				}
			})
			r.do("add", fields{"name": "c"})
		}
		r.counted(3)
	},

	"SilentLeader":   avoidsFailedLeader((*proxy.Call).Hang),
	"StoppingLeader": avoidsFailedLeader(shuttingDown),

	"RejectedHost": func(r *rig) {
		r.do("add", fields{"name": "c"})
		r.RejectPipelines() // as such a node does
		r.Handle("AddCounter", (*proxy.Call).Misdirected)
		// Each attempt gets half of the remaining time, and the first to each node needs a TLS handshake.
		m := r.start("add", fields{"name": "c", "timeout_ms": 4 * time.Second}).response()
		r.require(m.Error != "" && strings.Contains(m.Message, "--host-whitelist"), "got %q (%s)", m.Error, m.Message)
	},

	"SilentNode": func(r *rig) {
		r.do("add", fields{"name": "c"})
		r.Once("AddCounter", (*proxy.Call).Hang)
		r.do("add", fields{"name": "c", "timeout_ms": 4 * time.Second})
		r.counted(2)
	},

	"Overload": func(r *rig) {
		const retryAfter = 700 * time.Millisecond
		r.Once("AddCounter", func(c *proxy.Call) {
			c.Reject(connect.CodeResourceExhausted, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_OVERLOADED, RetryAfter: durationpb.New(retryAfter)})
		})
		r.do("add", fields{"name": "c"})
		calls := r.Calls("AddCounter")
		r.require(calls[1].Arrived.Sub(calls[0].Arrived) >= retryAfter, "the retry came after %v", calls[1].Arrived.Sub(calls[0].Arrived))

		// The status is the same, but waiting does not help.
		r.Once("AddCounter", func(c *proxy.Call) {
			c.Reject(connect.CodeResourceExhausted, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_TOO_MANY})
		})
		r.start("add", fields{"name": "c"}).fails("TOO_MANY")
	},

	"UnknownOutcome": func(r *rig) {
		r.do("add", fields{"name": "c"})
		var applied atomic.Bool
		r.Handle("AddCounter", func(c *proxy.Call) {
			if applied.Load() {
				noQuorum(c)
				return
			}
			res := c.Fetch()
			if applied.Store(res.Message != nil); applied.Load() {
				c.Abort()
			}
			c.Reply(res)
		})
		r.start("add", fields{"name": "c", "timeout_ms": 3 * time.Second}).fails("OUTCOME_UNKNOWN")
		r.counted(2)
		attempts := len(r.Calls("AddCounter"))
		r.require(attempts < 40, "%d attempts in 3 s: there is no backoff", attempts)
	},

	"OneLogin": func(r *rig) {
		r.do("add", fields{"name": "c"})
		before := len(r.Calls("Login"))
		arrived, deliver := r.delay("Login")
		var loggedIn atomic.Bool
		r.Handle("Put", func(c *proxy.Call) {
			if loggedIn.Load() {
				c.Pass()
			} else {
				c.Reject(connect.CodeUnauthenticated, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_UNAUTHENTICATED})
			}
		})
		var puts []*operation
		for i := range 30 {
			puts = append(puts, r.start("put", fields{"key": fmt.Sprint(i), "value": "v"}))
		}
		r.await("a login", arrived)
		r.elapse(500 * time.Millisecond)
		loggedIn.Store(true)
		deliver <- true
		for _, put := range puts {
			put.ok()
		}
		logins := len(r.Calls("Login")) - before
		r.require(logins <= 3, "%d logins for one expired token", logins) // the new token may expire too
	},

	"RecreatedNamespace": func(r *rig) {
		hold := r.lock(ttl)
		admin := r.cluster.dial(r.t, "default")
		r.must(admin.DeleteNamespace(r.brief(), r.namespace))
		r.until("the new namespace", func() bool {
			_, err := admin.CreateNamespace(r.ctx, r.namespace)
			return err == nil
		})
		r.start("put", fields{"key": "k", "value": "v"}).fails("NAMESPACE_NOT_FOUND")
		hold.event("lost")
	},
}
