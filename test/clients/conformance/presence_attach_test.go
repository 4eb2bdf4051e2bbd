package conformance

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// behindOneEndpoint gives the driver one endpoint. route selects the node for the nth connection with a stream.
func (r *rig) behindOneEndpoint(route func(n int) int) {
	r.withGrace(shortGrace, "CONCLAVE_ENDPOINTS="+r.URLs[0])
	var mu sync.Mutex
	targets := make(map[string]string)
	r.Handle("WatchLease", func(c *proxy.Call) {
		mu.Lock()
		if targets[c.Connection()] == "" {
			targets[c.Connection()] = r.cluster.urls[route(len(targets))]
		}
		c.Redirect(targets[c.Connection()])
		mu.Unlock()
		c.Pass()
	})
}

// losesSession is for a response to an attempt that ends the session, although one stream is still attached.
func losesSession(respond proxy.Handler) func(*rig) {
	return func(r *rig) {
		hold, streams := r.present(shortGrace, longTTL)
		r.Handle("WatchLease", respond)
		streams[0].Cut()
		hold.event("lost")
	}
}

// attachCases are about the results of an attempt, and rules 1 to 5.
var attachCases = map[string]func(*rig){
	"Presence/GraceAboveHalfTheTTL": func(r *rig) {
		r.withGrace(ttl/2 + time.Millisecond)
		m := r.start("lock", fields{"name": "m", "ttl_ms": ttl}).response()
		r.require(m.Error != "" && strings.Contains(strings.ToLower(m.Message), "disconnect"), "no error names the setting: %+v", m)
		r.require(len(r.Calls("GrantLease")) == 0, "a lease was requested")
	},

	"Presence/LeaseNotFound":     losesSession(rejectWith(connect.CodeNotFound, conclavev1.ErrorReason_ERROR_REASON_LEASE_NOT_FOUND)),
	"Presence/NamespaceNotFound": losesSession(rejectWith(connect.CodeNotFound, conclavev1.ErrorReason_ERROR_REASON_NAMESPACE_NOT_FOUND)),
	"Presence/OtherCluster": losesSession(func(c *proxy.Call) {
		c.PassChanged(func(m proto.Message) {
			if attached := attachmentIn(m); attached != nil {
				attached.ClusterId ^= 1
			}
		})
	}),

	// The first attempt attaches without a confirmation, so the cluster rejects its number from then on.
	"Presence/FailedAttempts": func(r *rig) {
		r.withGrace(shortGrace)
		unconfirmed := func(c *proxy.Call) { c.PassMessages(0) }
		invalid := rejectWith(connect.CodeInvalidArgument, conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT)
		faults := []proxy.Handler{unconfirmed, (*proxy.Call).Hang, noQuorum, invalid, (*proxy.Call).BadGateway, (*proxy.Call).Pass}
		var calls atomic.Int32
		r.Handle("WatchLease", func(c *proxy.Call) { faults[min(int(calls.Add(1)), len(faults))-1](c) })
		hold := r.lock(2 * ttl)
		r.attached()
		hold.outlastsGrace(shortGrace)
		r.require(len(r.Calls("RevokeLease")) == 0, "the client gave up a session")
	},

	// Rule 1.
	"Presence/AttachesFirst": func(r *rig) {
		r.withGrace(shortGrace)
		arrived, deliver := r.holdConfirmations()
		hold := r.start("lock", fields{"name": "m", "ttl_ms": longTTL})
		for i := range 2 {
			r.await("an attachment", arrived)
			r.elapse(moment)
			r.require(len(r.Calls("AcquireMutex")) == 0, "the session was used with %d confirmed streams", i)
			deliver <- struct{}{}
		}
		close(deliver)
		hold.ok()
		streams, lease := r.attached(), r.mutex("m").Hold.Lease
		r.require(!streams.shareNode(), "both streams are at one node")
		info, err := r.root.GetLease(r.brief(), lease)
		r.must(err)
		r.require(info.ReleaseOnDisconnect == shortGrace, "the grace period is %v", info.ReleaseOnDisconnect)

		r.do("release", fields{"of": hold})
		hold = r.lock(longTTL)
		r.require(r.mutex("m").Hold.Lease != lease || r.attached() == streams, "a pooled session has not kept its streams")
		r.breakHold("m")
		hold.event("lost")
		r.require(len(r.Calls("WatchLease")) == len(r.attempts()), "the client has opened a separate loss stream")
	},

	// Rule 2. The first three connections reach the same node.
	"Presence/OneEndpoint": func(r *rig) {
		r.behindOneEndpoint(func(n int) int { return n / 3 % 3 })
		r.lock(longTTL)
		streams := r.attached()
		r.require(!streams.shareNode(), "both streams are at one node")
		for _, c := range r.attempts() {
			r.require(attachmentIn(c.First()) == nil || c == streams[0] || c == streams[1], "a stream was attached at the node of the other")
		}
		r.kill()
		r.take("m")
	},

	"Presence/SharedNode": func(r *rig) {
		var reachable atomic.Int32
		r.behindOneEndpoint(func(int) int { return int(reachable.Load()) })
		hold, streams := r.lock(2*ttl), r.attached()
		r.require(streams[0].Connection() != streams[1].Connection(), "both streams are on one connection")
		warning := r.warnings().event("warned")
		before := len(r.attempts())
		r.elapse(2 * time.Second)
		r.require(len(r.attempts())-before < 40, "the client looks for another node without pauses")
		r.require(streams.open(), "a stream was closed without a replacement")
		reachable.Store(1)
		r.until("a stream to move", func() bool { return !r.attached().shareNode() && !streams.open() })
		hold.outlastsGrace(shortGrace)
		again, _ := r.driver.take(0, "warned")
		r.require(again.Message != warning.Message, "the warning was repeated")
	},

	// Rule 3. The calls leave each node at least once.
	"Presence/Failover": func(r *rig) {
		hold, streams := r.present(shortGrace, longTTL)
		before := len(r.attempts())
		for i := range len(r.URLs) + 1 {
			r.Handle("AddCounter", func(c *proxy.Call) {
				if c.Node == i%len(r.URLs) {
					c.Pass()
				} else {
					noQuorum(c)
				}
			})
			r.do("add", fields{"name": "c"})
		}
		hold.outlastsGrace(shortGrace)
		r.require(streams.open() && len(r.attempts()) == before, "a failover has moved a stream")
	},

	// Rule 4.
	"Presence/OneCut": func(r *rig) {
		hold, streams := r.present(shortGrace, longTTL)
		r.Handle("WatchLease", (*proxy.Call).BadGateway)
		streams[0].Cut()
		hold.outlastsGrace(shortGrace)
		r.Handle("WatchLease", nil)
		r.attached()[1].Cut()
		r.attached()
		r.require(hold.held(), "the hold was lost")
	},

	"Presence/SilentStream": func(r *rig) {
		hold, streams := r.present(shortGrace, 2*ttl)
		arrived, deliver := r.holdConfirmations()
		streams[0].Intercept((*proxy.Call).Hang)
		r.await("a replacement", arrived)
		r.elapse(moment)
		r.require(streams.open(), "a stream was closed before its replacement had attached")
		close(deliver)
		r.Handle("WatchLease", noQuorum)
		r.until("the silent stream to be closed", func() bool { return !streams[0].Open() })
		streams[1].Cut()
		hold.outlastsGrace(shortGrace) // rule 6: the end of the replaced stream has broken nothing
	},

	// The client is idle for longer than a token lasts, and must then attach without a login.
	"Presence/ExpiringToken": func(r *rig) {
		hold, _ := r.present(longGrace, longTTL)
		r.elapse(profile.TokenTTL)
		arrived, deliver := r.delay("Login")
		r.await("a login ahead of its need", arrived)
		r.Handle("Login", (*proxy.Call).Hang)
		deliver <- true
		r.elapse(moment)
		r.attached().cut()
		r.attached()
		r.Handle("Login", nil)
		hold.outlastsGrace(longGrace)
		r.kill() // the tokens of both streams have expired
		r.take("m")
	},

	// Rule 5. Two failed attempts would disconnect a session whose streams the nodes have ended.
	"Presence/OneAttemptAtATime": func(r *rig) {
		hold, streams := r.present(shortGrace, longTTL)
		before, fail := len(r.attempts()), make(chan struct{})
		r.Handle("WatchLease", func(c *proxy.Call) {
			r.wait(fail)
			c.Abort()
		})
		streams.intercept(shuttingDown)
		r.until("an attempt", func() bool { return len(r.attempts()) > before })
		r.elapse(moment)
		close(fail)
		hold.outlastsGrace(shortGrace)
		attempts := r.attempts()[before:]
		for _, c := range attempts {
			r.require(presenceOf(c).GetIndex() == presenceOf(attempts[0]).GetIndex(), "the client has put both streams at risk")
		}
		r.Handle("WatchLease", nil)
		r.attached()
	},
}
