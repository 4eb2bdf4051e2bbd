package conformance

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// displaced waits until another session has the mutex, and requires that the driver knows by then.
func (o *operation) displaced() {
	o.take("m")
	check := o.start("check", fields{"of": o})
	o.lostByNow()
	o.require(!check.ok().Held, "two sessions hold the mutex")
}

// unacknowledged lets a call take effect, and never responds.
func unacknowledged(c *proxy.Call) {
	c.Fetch()
	c.Hang()
}

// sessionCases are about renewals and the hold-until rule.
var sessionCases = map[string]func(*rig){
	"CutOff": func(r *rig) {
		hold := r.lock(ttl)
		r.elapse(ttl / 2)
		r.require(hold.held(), "the hold was lost without a fault")
		r.Freeze()
		hold.displaced()
		r.Reset()
		r.start("put", fields{"key": "k", "value": "v", "guard": hold}).fails()
		r.start("release", fields{"of": hold}).fails()
		_, err := r.root.Get(r.brief(), "k")
		r.require(err != nil, "a write of the former holder was accepted")
	},

	// A round may wait for a party's renewal (guarantee W8).
	"BarrierRenewsEarly": func(r *rig) {
		r.Handle("EnterBarrier", func(c *proxy.Call) {
			for len(r.Calls("RenewLease")) < 2 && r.ctx.Err() == nil {
				r.elapse(20 * time.Millisecond)
			}
			c.Pass()
		})
		block := r.start("block", fields{"grant": "barrier", "name": resource, "form": "plain", "ttl_ms": 5 * time.Minute})
		block.event("enter")
		r.elapse(300 * time.Millisecond) // a renewal may be in transit
		renewals := len(r.Calls("RenewLease"))
		r.elapse(600 * time.Millisecond)
		r.require(len(r.Calls("RenewLease")) == renewals, "the early renewals continue after the wait")
	},

	// The deadline counts from the request, however late the response is. The delay is too short for
	// the client to abandon the attempt.
	"SlowRenewal": func(r *rig) {
		const ttl = 2 * ttl
		hold := r.lock(ttl)
		arrived, deliver := r.delay("RenewLease")
		r.await("a renewal", arrived)
		r.Handle("RenewLease", (*proxy.Call).Hang)
		r.Handle("WatchLease", (*proxy.Call).Hang)
		r.elapse(ttl * 18 / 100)
		deliver <- true
		r.elapse(ttl / 10)
		r.Freeze()
		hold.displaced()
	},

	// A node may delay only the renewals that are far from their deadline.
	"RoutineRenewal": func(r *rig) {
		r.lock(2 * ttl)
		r.until("a renewal", func() bool { return len(r.Calls("RenewLease")) > 0 })
		var rejected atomic.Pointer[proxy.Call]
		r.Once("RenewLease", func(c *proxy.Call) {
			rejected.Store(c)
			noQuorum(c)
		})
		var renewals []*proxy.Call
		r.until("a retry", func() bool {
			renewals = r.Calls("RenewLease")
			i := slices.Index(renewals, rejected.Load())
			renewals = renewals[max(i, 0):]
			return i >= 0 && len(renewals) > 1
		})
		routine := func(i int) bool { return renewals[i].Request.(*conclavev1.RenewLeaseRequest).GetRoutine() }
		r.require(routine(0), "a renewal on schedule is not routine")
		r.require(!routine(1), "a retry is routine")
	},

	// All nodes are slow. Moving waits and streams would add to their load, and so would renewing as often as before.
	"SlowClusterIsNotLeft": func(r *rig) {
		ttl, retried := r.failoverTTL(), make(chan struct{})
		announce := sync.OnceFunc(func() { close(retried) })
		r.take("m")
		lock := r.start("lock", fields{"name": "m", "ttl_ms": ttl})
		r.waiters("m", 1)
		r.until("a renewal", func() bool { return len(r.Calls("RenewLease")) > 0 })
		waits := r.Count("AcquireMutex")
		var slow, next atomic.Pointer[proxy.Call]
		r.Handle("RenewLease", func(c *proxy.Call) {
			res := c.Fetch()
			switch {
			case res.Message == nil: // the token has expired
			case slow.CompareAndSwap(nil, c):
				select {
				case <-retried:
				case <-r.ctx.Done():
				}
			case !c.Request.(*conclavev1.RenewLeaseRequest).GetRoutine():
				announce()
				c.Hang()
			default:
				next.CompareAndSwap(nil, c)
			}
			c.Reply(res)
		})
		r.until("a slow renewal", func() bool { return slow.Load() != nil })
		r.until("the next renewal", func() bool { return next.Load() != nil })
		r.require(!lock.ended() && r.Count("AcquireMutex") == waits, "the wait was moved")
		gap := next.Load().Arrived.Sub(slow.Load().Arrived)
		r.require(gap > ttl*44/100, "the next renewal followed after %v", gap)
	},

	"SlowGrantOfTheLease": func(r *rig) {
		r.do("put", fields{"key": "k", "value": "v"})
		r.Handle("RenewLease", (*proxy.Call).Hang)
		r.Handle("WatchLease", (*proxy.Call).Hang)
		arrived, deliver := r.delay("GrantLease")
		op := "session"
		if r.client == wrapper { // it has a session only for a grant
			op = "lock"
		}
		session := r.start(op, fields{"name": "m", "ttl_ms": ttl})
		r.await("the lease", arrived)
		expires := time.Now().Add(ttl)
		r.Handle("GrantLease", (*proxy.Call).Hang)
		r.elapse(ttl / 3)
		deliver <- true
		r.elapse(time.Until(expires))
		if response, pending := r.driver.take(session.id, ""); pending == nil && response.Error == "" {
			session.lostByNow()
		}
	},

	"LateRenewalRevivesNothing": func(r *rig) {
		hold := r.lock(ttl)
		resume := make(chan struct{})
		r.Handle("RenewLease", func(c *proxy.Call) { // the lease stays alive, but the client cannot know
			res := c.Fetch()
			select {
			case <-resume:
			case <-r.ctx.Done():
			}
			c.Reply(res)
		})
		hold.event("lost")
		close(resume)
		r.elapse(ttl / 4)
		r.require(!hold.held(), "a lost hold has returned")
	},

	"StalledProcess": func(r *rig) {
		hold := r.lock(ttl)
		r.streaming("WatchLease")
		check := r.start("stall", fields{"of": hold})
		r.stopped()
		r.Freeze()
		r.take("m")
		r.must(r.driver.cmd.Process.Signal(syscall.SIGCONT))
		r.require(!check.ok().Held, "the first check after the stall has passed")
		hold.event("lost")
	},

	// Promise T5: the client's clock may be 1 % slow, also with a long TTL.
	"ClockDrift": func(r *rig) {
		const ttl = time.Hour
		r.Handle("RenewLease", (*proxy.Call).Hang)
		hold := r.lock(ttl)
		heldAfter := func(d time.Duration) bool { return r.do("skip", fields{"of": hold, "skip_ms": d}).Held }
		r.require(heldAfter(ttl*98/100), "the margin is more than 2 %% of the TTL")
		r.require(!heldAfter(ttl*99/100), "the margin is less than 1 %% of the TTL")
	},

	// Promise T5: a logger that blocks stops neither the retries of a renewal nor the loss.
	"BlockedLogger": func(r *rig) {
		hold := r.lock(ttl)
		r.streaming("WatchLease")
		r.do("block_log", nil)
		before := len(r.Calls("RenewLease"))
		r.Handle("RenewLease", noQuorum)
		r.take("m")
		hold.lostByNow()
		attempts := len(r.Calls("RenewLease")) - before
		r.require(attempts > 3, "the client gave up the renewal after %d attempts", attempts)
	},

	"RenewalsPassWaits": func(r *rig) {
		const waits = 60
		rival, session := r.rival(), r.session(ttl)
		for i := range waits {
			_, err := rival.Mutex(fmt.Sprint(i)).Lock(r.brief())
			r.must(err)
			r.start("lock", fields{"name": fmt.Sprint(i), "session": session})
		}
		for i := range waits {
			r.waiters(fmt.Sprint(i), 1)
		}
		r.elapse(ttl + ttl/4)
		session.never("lost")
		r.waiters("0", 1)
	},

	"SilentNodeKeepsTheSession": func(r *rig) {
		ttl := r.failoverTTL()
		hold := r.lock(ttl)
		r.until("a renewal", func() bool { return len(r.Calls("RenewLease")) > 0 })
		r.Freeze(r.Calls("RenewLease")[0].Node)
		r.elapse(ttl + ttl/4)
		r.require(hold.held(), "the hold was lost, although two nodes respond")
	},

	// A cluster that was restored from a backup may have the lease, but not what it has held since.
	"OtherCluster": func(r *rig) {
		hold := r.lock(ttl)
		r.Handle("RenewLease", func(c *proxy.Call) {
			res := c.Fetch()
			if renewed, ok := res.Message.(*conclavev1.RenewLeaseResponse); ok {
				renewed.ClusterId ^= 1 // also detects IDs that were rounded to 53 bits
			}
			c.Reply(res)
		})
		hold.event("lost")
	},

	"RevokedLease": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		hold := r.lock(2 * ttl)
		r.revoke(r.mutex("m").Hold.Lease)
		revoked := time.Now()
		took := hold.event("lost").arrived.Sub(revoked)
		r.require(took < ttl+ttl/4, "the next renewal did not end the session; the loss came after %v", took)
	},

	// A revocation would release the hold at once, and start no lock-delay.
	"LostSessionIsNotRevoked": func(r *rig) {
		hold := r.lock(ttl)
		r.Handle("RenewLease", unacknowledged)
		hold.event("lost")
		r.start("release", fields{"of": hold}).fails()
		r.elapse(300 * time.Millisecond)
		r.require(len(r.Calls("RevokeLease")) == 0, "the client revoked a lost session")
	},

	"ClosedSession": func(r *rig) {
		session := r.session(longTTL)
		r.do("lock", fields{"name": "m", "session": session})
		r.do("release", fields{"of": session})
		r.take("m")
	},
}
