package conformance

import (
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// signaledByNextRenewal ends a grant, and requires an event before a second renewal succeeds.
func (o *operation) signaledByNextRenewal(event string, end func()) {
	end()
	var renewals atomic.Int32
	o.Handle("RenewLease", func(c *proxy.Call) {
		res := c.Fetch()
		if res.Message != nil {
			renewals.Add(1)
		}
		c.Reply(res)
	})
	o.event(event)
	o.require(renewals.Load() <= 1, "the loss was signaled after %d renewals", renewals.Load())
}

// Promise R7
func (g *grantKind) breakWithoutAStream(r *rig) {
	r.Handle("WatchLease", (*proxy.Call).Hang)
	s := cell{grant: g, form: "plain"}.begin(r, nil)
	r.require(s.entered(), "the block was rejected")
	s.signaledByNextRenewal("signaled", func() { g.interrupt(r) })
}

// emptied responds with success and no fields.
func emptied(c *proxy.Call) {
	res := c.Fetch()
	if res.Message != nil {
		proto.Reset(res.Message)
	}
	c.Reply(res)
}

// grantCases are about how a library receives a grant, and how it learns of a loss without a stream.
var grantCases = map[string]func(*rig){
	// Promise R7: no stream reports a release by token.
	"ReleaseByAnotherClient": func(r *rig) {
		session := r.session(blockTTL)
		r.lockInSession(session).signaledByNextRenewal("lost", func() {
			r.must(r.root.ReleaseMutex(r.brief(), "m", r.mutex("m").Hold.Token))
		})
		session.never("lost")
	},

	// Promise R7: a disconnected waiter is granted the mutex, which is broken and taken by another.
	"BreakBeforeAResentWait": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		first := r.take("m")
		arrived, deliver := r.delay("AcquireMutex")
		lock := r.start("lock", fields{"name": "m", "session": r.session(longTTL)})
		r.waiters("m", 1)
		r.must(first.Unlock(r.brief()))
		r.await("the grant", arrived)
		r.breakHold("m", conclave.Immediately())
		next := r.take("m")
		deliver <- false
		lock.fails("BROKEN")
		r.require(next.Held(), "the next holder has lost the mutex")
	},

	"EmptyResponse": func(r *rig) {
		r.Handle("AcquireMutex", emptied)
		r.Handle("AcquireLocks", emptied)
		for _, lock := range []fields{{"name": "m"}, {"name": "s", "shared": true}, {"name": "n", "slots": 2}} {
			r.start("lock", lock).fails()
		}
	},
}
