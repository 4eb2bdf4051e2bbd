package conformance

import (
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// inner is the name of what a block's code waits for.
const inner = "inner"

// innerWait is one kind of wait within a block.
type innerWait struct {
	name string
	// obstruct makes the wait block. Its result would let the wait succeed.
	obstruct func(r *rig) (free func())
	waiting  func(r *rig) bool
}

var (
	lockWait      = innerWait{"lock", holdInner, awaitsInnerLock}
	semaphoreWait = innerWait{"semaphore", holdInner, awaitsInnerLock}
	termWait      = innerWait{"term", leadInner, awaitsInnerTerm}
	loopWait      = innerWait{"loop", leadInner, awaitsInnerTerm}

	rateWait = innerWait{"rate", func(r *rig) func() {
		r.must(r.root.Rate(inner, conclave.Per(time.Hour, 1)).Take(r.brief()))
		return func() { r.until("the token to be returned", func() bool { return len(r.Calls("CancelRate")) > 0 }) }
	}, func(r *rig) bool { return len(r.Calls("TakeRate")) > 0 }}

	jobWait = innerWait{"job", func(r *rig) func() {
		id, err := r.root.Queue(inner).Enqueue(r.brief(), nil, conclave.WithDedup(inner))
		r.must(err)
		return func() { r.must(r.root.Queue(inner).Cancel(r.brief(), id, "obsolete")) }
	}, func(r *rig) bool { return len(r.Calls("WaitJob")) > 1 }}

	workerWait = innerWait{"worker", func(r *rig) func() {
		return func() {
			_, err := r.root.Queue(inner).Enqueue(r.brief(), []byte("job"))
			r.must(err)
		}
	}, func(r *rig) bool {
		stats, err := r.root.Queue(inner).Stats(r.brief())
		return err == nil && stats.WaitingWorkers == 1
	}}
)

func holdInner(r *rig) func() {
	hold := r.take(inner)
	return func() {
		r.waiters(inner, 0)
		r.must(hold.Unlock(r.brief()))
	}
}

func awaitsInnerLock(r *rig) bool { return r.mutex(inner).Waiting == 1 }

func leadInner(r *rig) func() {
	term, err := r.rival().Election(inner).Campaign(r.brief(), "rival")
	r.must(err)
	return func() {
		r.until("the candidate to withdraw", func() bool { return !awaitsInnerTerm(r) })
		r.must(term.Resign(r.brief()))
	}
}

func awaitsInnerTerm(r *rig) bool {
	info, err := r.root.Election(inner).Info(r.brief())
	r.must(err)
	return len(info.Candidates) == 1
}

// enclosing starts a block whose code makes a wait. A rival competes for its term, so that it runs only once.
func (r *rig) enclosing(grant *grantKind, form string, wait innerWait) *scene {
	s := cell{grant: grant, form: form}.begin(r, fields{"value": wait.name, "ttl_ms": longTTL})
	r.require(s.entered(), "the block was rejected")
	if grant == termGrant {
		s.compete(s.markSuccessor)
		r.until("the successor to wait", func() bool { return grant.awaited(r) })
	}
	return s
}

// lose ends the block's grant for good.
func (s *scene) lose() {
	if s.grant == jobGrant {
		s.must(s.root.Queue(resource).Cancel(s.brief(), s.job, "obsolete"))
	} else {
		s.grant.interrupt(s.rig)
	}
}

// endsWithoutInner requires that the code ends, and that its wait never succeeds.
func (s *scene) endsWithoutInner(free func()) {
	s.until("the code to end", func() bool { return s.happened("exit") })
	free()
	s.require(!s.within(moment, inner), "the wait has succeeded under a lost grant")
}

func waitEndsWith(grant *grantKind, wait innerWait) func(*rig) {
	return func(r *rig) {
		free := wait.obstruct(r)
		s := r.enclosing(grant, "waiting", wait)
		r.until("the wait to begin", func() bool { return wait.waiting(r) })
		s.lose()
		s.endsWithoutInner(free)
	}
}

// waitIsRejectedAfter is for code that ignores its signal, and then asks for something that is free.
func waitIsRejectedAfter(grant *grantKind, wait innerWait) func(*rig) {
	return func(r *rig) {
		s := r.enclosing(grant, "late", wait)
		s.lose()
		s.endsWithoutInner(func() {})
	}
}

// releasesAfterABreak requires the usual release of a grant that is known to be lost, but only after its block.
func releasesAfterABreak(grant *grantKind) func(*rig) {
	return func(r *rig) {
		for _, method := range append([]string{"RevokeLease"}, grant.releases...) {
			r.Handle(method, func(c *proxy.Call) {
				_ = r.driver.mark("released") // if the driver has exited, the case misses the event
				c.Pass()
			})
		}
		s := cell{grant: grant, form: "plain"}.begin(r, fields{"ttl_ms": longTTL, "linger_ms": cleanup})
		r.require(s.entered(), "the block was rejected")
		s.compete(s.markSuccessor)
		r.until("the successor to wait", func() bool { return grant.awaited(r) })
		grant.interrupt(r)
		r.until("the release", func() bool {
			sent := slices.ContainsFunc(grant.releases, func(method string) bool { return len(r.Calls(method)) > 0 })
			return s.happened("released") && s.happened("exit") && (sent || r.client == wrapper)
		})
		r.require(r.driver.position("exit", "") < r.driver.position("released", ""), "the grant was released while the code was running")
		s.passedOn()
	}
}

// enclosedCases are about rules 8 and 9 for application code (promise R10).
var enclosedCases = map[string]func(*rig){
	"Enclosed/job/lock":       waitEndsWith(jobGrant, lockWait),
	"Enclosed/job/term":       waitEndsWith(jobGrant, termWait),
	"Enclosed/job/rate":       waitEndsWith(jobGrant, rateWait),
	"Enclosed/lock/semaphore": waitEndsWith(lockGrant, semaphoreWait),
	"Enclosed/lock/loop":      waitEndsWith(lockGrant, loopWait),
	"Enclosed/term/job":       waitEndsWith(termGrant, jobWait),
	"Enclosed/term/worker":    waitEndsWith(termGrant, workerWait),
	"Enclosed/late/lock":      waitIsRejectedAfter(jobGrant, lockWait),
	"Enclosed/late/rate":      waitIsRejectedAfter(lockGrant, rateWait),

	// The wait has another session, which must not be given up with its position in the wait queue.
	"Enclosed/LostSession": func(r *rig) {
		free := holdInner(r)
		s := r.enclosing(lockGrant, "waiting", lockWait)
		r.waiters(inner, 1)
		r.revoke(r.mutex(resource).Hold.Lease)
		s.endsWithoutInner(free)
	},

	"Enclosed/GrantInTransit": func(r *rig) {
		hold := r.take(inner)
		deliver := make(chan struct{})
		r.Handle("AcquireMutex", func(c *proxy.Call) {
			res := c.Fetch()
			if c.Request.(*conclavev1.AcquireMutexRequest).GetName() == inner {
				pause.Unless(r.ctx, deliver, longTTL)
			}
			c.Reply(res)
		})
		s := r.enclosing(jobGrant, "waiting", lockWait)
		r.waiters(inner, 1)
		r.must(hold.Unlock(r.brief()))
		s.lose()
		s.endsWithoutInner(func() {
			close(deliver)
			r.take(inner)
		})
	},

	"ReleaseAfterABreak":   releasesAfterABreak(lockGrant),
	"ResignAfterAHandover": releasesAfterABreak(termGrant),
}
