package conformance

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// breakBeforeTheResponse breaks a hold that the driver has not received yet.
func breakBeforeTheResponse(r *rig, deliverFirst bool) {
	r.Handle("WatchLease", (*proxy.Call).Hang)
	session := r.session(map[bool]time.Duration{true: ttl, false: longTTL}[deliverFirst])
	arrived, deliver := r.delay("AcquireMutex")
	lock := r.start("lock", fields{"name": "m", "session": session})
	r.await("the grant", arrived)
	broken := r.mutex("m").Hold.Token
	if r.breakHold("m"); deliverFirst {
		r.elapse(ttl / 2) // a renewal extends the session without checking the hold
	}
	deliver <- deliverFirst
	got := lock.response()
	r.require(got.Error != "" || got.Token != int64(broken), "the client returned a hold that was broken")
}

// relock requires that the session can hold the mutex after a cancellation, and that nothing ends that hold.
func (r *rig) relock(session *operation) {
	hold := r.start("lock", fields{"name": "m", "session": session})
	token := hold.ok().Token
	r.elapse(time.Second)
	now := r.mutex("m").Hold
	r.require(now != nil && int64(now.Token) == token, "the new hold %d has ended: %v", token, now)
	r.do("release", fields{"of": hold})
	r.take("m")
}

// lockCases are about waits, holds and terms.
var lockCases = map[string]func(*rig){
	"Guard": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		hold := r.lock(longTTL)
		r.do("put", fields{"key": "k", "value": "v", "guard": hold})
		r.breakHold("m")
		r.start("put", fields{"key": "k", "value": "stale", "guard": hold}).fails("GUARD_FAILED")
		r.start("release", fields{"of": hold}).fails()
	},

	"CallersExcludeEachOther": func(r *rig) {
		first := r.lock(longTTL)
		second := r.start("lock", fields{"name": "m", "ttl_ms": longTTL})
		r.waiters("m", 1)
		second.never("")
		r.do("release", fields{"of": first})
		second.ok()
		first.never("lost")
	},

	"WaitTimeout": func(r *rig) {
		r.take("m")
		r.start("lock", fields{"name": "m", "timeout_ms": time.Second / 3}).fails("WAIT_TIMEOUT")
		r.waiters("m", 0)
	},

	"WaitKeepsItsPosition": func(r *rig) {
		first := r.take("m")
		lock := r.start("lock", fields{"name": "m", "ttl_ms": longTTL})
		r.waiters("m", 1)
		later := r.rival()
		go func() { _, _ = later.Mutex("m").Lock(r.ctx) }() // it ends with the test
		r.waiters("m", 2)
		before := len(r.Calls("AcquireMutex"))
		r.Reset()
		r.until("the wait to resume", func() bool { return len(r.Calls("AcquireMutex")) > before })
		r.elapse(300 * time.Millisecond)
		r.must(first.Unlock(r.brief()))
		lock.ok()
	},

	"WaitLeavesASilentNode": waitLeavesASilentNode,

	// Neither rejection says what has become of the first attempt.
	"WaitEndedByANode": func(r *rig) {
		var attempts atomic.Int32
		r.Handle("AcquireMutex", func(c *proxy.Call) {
			switch attempts.Add(1) {
			case 1:
				c.Fetch()
				c.Reject(connect.CodeUnavailable, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_SHUTTING_DOWN})
			case 2:
				c.Reject(connect.CodeResourceExhausted, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_NO_SPACE})
			default:
				c.Pass()
			}
		})
		r.lock(longTTL)
	},

	"BreakIsPushed": func(r *rig) {
		hold := r.lock(longTTL)
		r.streaming("WatchLease")
		r.breakHold("m")
		lost := hold.event("lost")
		r.require(lost.Error == "BROKEN" && strings.Contains(lost.Message, "deploy 42"), "the loss is %s: %s", lost.Error, lost.Message)
		r.require(!hold.held(), "a broken hold passes its check")
	},

	"BreakWhileTheStreamReconnects": func(r *rig) {
		hold := r.lock(longTTL)
		r.streaming("WatchLease")
		r.Freeze()
		r.breakHold("m")
		// A node that has yet to apply the break would report it on the new stream.
		r.Handle("WatchLease", func(c *proxy.Call) { c.HangAfter(1) })
		r.Reset()
		hold.event("lost")
	},

	"BreakWithoutAStream": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		hold := r.lock(ttl)
		r.breakHold("m")
		hold.event("lost")
	},

	// A response without the result of the check confirms nothing.
	"UncheckedRenewal": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		hold := r.lock(ttl)
		r.Handle("GetLease", (*proxy.Call).Hang)
		r.Handle("RenewLease", func(c *proxy.Call) {
			res := c.Fetch()
			if renewed, ok := res.Message.(*conclavev1.RenewLeaseResponse); ok {
				renewed.Checked = nil
			}
			c.Reply(res)
		})
		r.breakHold("m")
		hold.event("lost")
	},

	"BreakBeforeAResentGrant": func(r *rig) { breakBeforeTheResponse(r, false) },
	"BreakBeforeASlowGrant":   func(r *rig) { breakBeforeTheResponse(r, true) },

	"CancelWhileWaiting": func(r *rig) {
		first, session := r.take("m"), r.session(longTTL)
		lock := r.start("lock", fields{"name": "m", "session": session})
		r.waiters("m", 1)
		lock.cancel()
		lock.fails("CANCELED")
		r.waiters("m", 0)
		r.must(first.Unlock(r.brief()))
		r.relock(session)
	},

	"CancelAtTheGrant": func(r *rig) {
		session := r.session(longTTL)
		arrived, _ := r.delay("AcquireMutex")
		lock := r.start("lock", fields{"name": "m", "session": session})
		r.await("the grant", arrived)
		lock.cancel()
		lock.fails("CANCELED")
		r.must(r.take("m").Unlock(r.brief()))
		r.relock(session)
	},

	// The request arrives after the cancellation. It must neither leave a hold behind nor end the next.
	"CancelInTransit": func(r *rig) {
		session := r.session(longTTL)
		sent, resume, arrived := make(chan struct{}), make(chan struct{}), make(chan struct{})
		r.Once("AcquireMutex", func(c *proxy.Call) {
			defer close(arrived)
			close(sent)
			select {
			case <-resume:
				c.Reply(c.Fetch())
			case <-r.ctx.Done():
			}
		})
		lock := r.start("lock", fields{"name": "m", "session": session})
		r.await("the request", sent)
		lock.cancel()
		r.elapse(time.Second)
		close(resume)
		r.await("the late request", arrived)
		lock.fails("CANCELED")
		r.must(r.take("m").Unlock(r.brief()))
		r.relock(session)
	},

	// While the cancellation is in transit, the session still waits, and a new request would be rejected.
	"LateCancel": func(r *rig) {
		first, session := r.take("m"), r.session(longTTL)
		lock := r.start("lock", fields{"name": "m", "session": session})
		r.waiters("m", 1)
		// The delay outlasts a canceled call. It ends soon after a new request, which must not have been sent yet.
		sequence := func(c *proxy.Call) uint64 {
			return c.Request.(*conclavev1.AcquireMutexRequest).GetRequestId().GetSequence()
		}
		canceled := sequence(r.Calls("AcquireMutex")[0])
		isNew := func(c *proxy.Call) bool { return sequence(c) != canceled }
		r.Handle("CancelRequest", func(c *proxy.Call) {
			for end := time.Now().Add(2 * time.Second); time.Now().Before(end) && !slices.ContainsFunc(r.Calls("AcquireMutex"), isNew); {
				r.elapse(20 * time.Millisecond)
			}
			r.elapse(200 * time.Millisecond)
			c.Reply(c.Fetch())
		})
		rival, taken := r.rival(), make(chan struct{})
		go func() { // so that the new request waits too
			if _, err := rival.Mutex("m").Lock(r.ctx); err == nil {
				close(taken)
			}
		}()
		r.waiters("m", 2)
		lock.cancel()
		lock.fails("CANCELED")
		r.must(first.Unlock(r.brief()))
		again := r.start("lock", fields{"name": "m", "session": session})
		r.await("the rival's hold", taken)
		r.waiters("m", 1)
		r.elapse(time.Second)
		r.must(rival.Close(r.brief()))
		again.ok()
	},

	"ReleaseIsRetried": func(r *rig) {
		hold := r.start("lock", fields{"name": "m", "session": r.session(longTTL)})
		hold.ok()
		var attempts atomic.Int32
		r.Handle("ReleaseMutex", func(c *proxy.Call) {
			if attempts.Add(1) <= 5 {
				c.Abort()
			}
			c.Pass()
		})
		r.start("release", fields{"of": hold})
		r.take("m")
		r.require(!hold.held(), "a released hold passes its check")
	},

	// The next holder may begin before the response to a release arrives.
	"ReleaseEndsTheHoldFirst": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		hold := r.start("lock", fields{"name": "m", "session": r.session(longTTL)})
		hold.ok()
		arrived, _ := r.delay("ReleaseMutex")
		r.start("release", fields{"of": hold})
		r.await("the release", arrived)
		r.require(!hold.held(), "the hold passes its check after its release was sent")
	},

	"Deadlock": func(r *rig) {
		outer := r.start("lock", fields{"name": "a", "session": r.session(longTTL)})
		outer.ok()
		rival := r.rival()
		b, err := rival.Mutex("b").Lock(r.brief())
		r.must(err)
		go func() { _, _ = rival.Mutex("a").Lock(b.Context()) }() // it ends with the test
		r.waiters("a", 1)
		r.start("lock", fields{"name": "b", "inside": outer}).fails("DEADLOCK")
	},

	"DeadlockInNestedSlots": func(r *rig) {
		outer := r.start("lock", fields{"name": "m", "slots": 2, "session": r.session(longTTL)})
		outer.ok()
		inner := r.start("lock", fields{"name": "m", "slots": 2, "inside": outer})
		inner.ok()
		r.start("lock", fields{"name": "m", "slots": 2, "inside": inner}).fails("DEADLOCK")
	},

	"Semaphore": func(r *rig) {
		slot := fields{"name": "m", "slots": 2, "ttl_ms": ttl}
		r.Handle("WatchLease", (*proxy.Call).Hang)
		first := r.start("lock", slot)
		first.ok()
		second := r.start("lock", slot)
		token := second.ok().Token
		third, fourth := r.start("lock", slot), fields{"name": "m", "slots": 2, "session": r.session(longTTL)}
		r.waiters("m", 1)
		canceled := r.start("lock", fourth)
		r.waiters("m", 2)
		canceled.cancel()
		r.waiters("m", 1)
		r.do("put", fields{"key": "k", "value": "v", "guard": second})
		r.breakHold("m", conclave.OnlyToken(conclave.Token(token)), conclave.OnlySlot(1))
		second.event("lost")
		third.ok()
		r.require(first.held(), "the other slot was lost too")
	},

	"SharedLock": func(r *rig) {
		var readers []*operation
		for range 2 {
			readers = append(readers, r.start("lock", fields{"name": "m", "shared": true, "session": r.session(longTTL)}))
			readers[len(readers)-1].ok()
		}
		writer := r.start("lock", fields{"name": "m"})
		for _, reader := range readers {
			r.waiters("m", 1)
			r.do("release", fields{"of": reader})
		}
		writer.ok()
	},

	"Election": func(r *rig) {
		leader := r.start("lead", fields{"name": "e", "value": "10.0.0.7:80", "ttl_ms": ttl})
		first := leader.event("elected").Token
		r.must(r.root.Election("e").Resign(r.brief(), conclave.Token(first)))
		leader.event("lost")
		r.require(leader.event("elected").Token > first, "the new term is not higher")

		r.Freeze()
		term, err := r.rival().Election("e").Campaign(r.brief(), "rival")
		r.must(err)
		leader.lostByNow()
		r.Reset()
		r.must(term.Resign(r.brief()))
		leader.event("elected")

		leader.cancel()
		leader.response()
		_, err = r.rival().Election("e").Campaign(r.brief(), "rival", conclave.WithWait(ttl/2))
		r.require(err == nil, "the leader did not resign: %v", err)
	},
}

func waitLeavesASilentNode(r *rig) {
	first := r.take("m")
	lock := r.start("lock", fields{"name": "m", "ttl_ms": r.failoverTTL()})
	r.waiters("m", 1)
	calls := r.Calls("AcquireMutex")
	r.Freeze(calls[len(calls)-1].Node)
	r.must(first.Unlock(r.brief()))
	lock.ok()
}
