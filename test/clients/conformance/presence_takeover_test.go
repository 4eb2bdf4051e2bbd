package conformance

import (
	"sync"
	"time"

	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// killed requires that the grant of a killed process passes on, which its TTL would not allow during the case.
func killed(grant *grantKind) func(*rig) {
	return func(r *rig) {
		r.withGrace(100 * time.Millisecond)
		s, _ := r.presentBlock(grant, "plain")
		s.compete(func() {})
		r.until("the successor to wait", func() bool { return grant.awaited(r) })
		r.kill()
		r.await("the grant to pass on", s.succeeded)
		r.must(s.successor.err)
	}
}

// takeoverCases are about killed processes, and rules 10 to 12.
var takeoverCases = map[string]func(*rig){
	"Presence/Killed/lock":       killed(lockGrant),
	"Presence/Killed/term":       killed(termGrant),
	"Presence/Killed/job":        killed(jobGrant),
	"Presence/Killed/partitions": killed(partitionsGrant),

	"Presence/Killed/instance": func(r *rig) {
		r.withGrace(100 * time.Millisecond)
		r.do("register", fields{"name": "web", "key": "w1", "value": "10.0.0.7:80", "ttl_ms": longTTL})
		r.require(len(r.instances()) == 1, "the instance is not registered")
		r.kill()
		r.until("the instance to be removed", func() bool { return len(r.instances()) == 0 })
	},

	// Rule 10.
	"Presence/RevokesFirst": func(r *rig) {
		r.withGrace(shortGrace)
		session, streams := r.session(longTTL), r.attached()
		streams.intercept((*proxy.Call).Hang) // only the client ends them
		arrived, forward := make(chan struct{}), make(chan struct{})
		announce := sync.OnceFunc(func() { close(arrived) })
		r.Handle("RevokeLease", func(c *proxy.Call) {
			announce()
			r.wait(forward)
			c.Pass()
		})
		closing := r.start("release", fields{"of": session})
		r.await("the revocation", arrived)
		r.elapse(moment)
		r.require(streams.open(), "a stream was closed before the revocation had returned")
		close(forward)
		closing.ok()
		r.until("the streams to be closed", streams.closed)
	},

	// Rule 11.
	"Presence/ClosedUnderABlock": func(r *rig) {
		r.withGrace(shortGrace)
		s, streams := r.presentBlock(lockGrant, "never")
		before := len(r.attempts())
		r.start("close", fields{"of": s.operation}).response()
		r.require(streams.open(), "a stream was closed while the code was running")
		streams[0].Cut()
		r.elapse(shortGrace + moment)
		r.require(len(r.attempts()) == before, "a closed session has tried to attach a stream")
		r.require(streams[1].Open() && r.mutex(resource).Hold != nil, "the lock was given up while the code was running")
	},

	// The lease stays alive, so no node ends the streams. The margin is 1 s.
	"Presence/LostSession": func(r *rig) {
		r.withGrace(100 * time.Millisecond)
		r.do("put", fields{"key": "started", "value": ""})
		expires := time.Now().Add(renewedTTL)
		s := cell{grant: lockGrant, form: "never"}.begin(r, fields{"ttl_ms": renewedTTL})
		r.require(s.entered(), "the block was rejected")
		streams, before := r.attached(), len(r.attempts())
		r.Handle("RenewLease", unacknowledged)
		s.event("signaled")
		r.start("close", fields{"of": s.operation})
		streams[0].Cut()
		streams[1].Intercept((*proxy.Call).Hang)
		r.until("the streams to be closed", streams.closed)
		r.require(time.Until(expires) < moment, "a stream was closed %v before the end of the margin", time.Until(expires))
		r.require(len(r.attempts()) == before, "a lost session has tried to attach a stream")
	},

	// Rule 12.
	"Presence/Fork": func(r *rig) {
		hold, streams := r.present(shortGrace, longTTL)
		r.do("fork", fields{"of": hold, "name": "c"})
		hold.outlastsGrace(shortGrace)
		r.require(streams.open(), "the child has ended a stream of its parent")
	},

	"Presence/ForkedChildOutlives": func(r *rig) {
		hold, _ := r.present(shortGrace, longTTL)
		child := r.start("fork", fields{"of": hold, "name": "c", "linger_ms": 2 * patience})
		r.until("the child to run", func() bool { return len(r.Calls("AddCounter")) > 0 })
		r.elapse(moment)
		child.never("")
		r.kill()
		r.take("m")
	},
}
