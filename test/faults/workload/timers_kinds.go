package workload

import (
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var allTimers = []timer{
	{name: "Q10: a delay", start: func(t *timing) func() bool {
		var id conclave.JobID
		t.during(func() (err error) {
			id, err = t.queue().Enqueue(t.ctx, nil, conclave.WithDelay(t.length))
			return err
		})
		return t.jobIs(id, conclave.JobReady, conclave.JobDelayed)
	}},
	{name: "M9: the lock-delay after an expiry", longest: time.Minute, start: func(t *timing) func() bool {
		return t.lockDelay((*conclave.Session).Mutex, true)
	}},
	{name: "Q10: the delay of a blocked job", start: func(t *timing) func() bool {
		first := t.claim(conclave.WithGroup("g"))
		var id conclave.JobID
		t.during(func() (err error) {
			id, err = t.queue().Enqueue(t.ctx, nil, conclave.WithGroup("g"), conclave.WithDelay(t.length))
			return err
		})
		pause.For(t.ctx, t.between(0, t.length))
		t.OK(first.Ack(t.ctx))
		return t.jobIs(id, conclave.JobReady, conclave.JobDelayed)
	}},
	{name: "Q7: a backoff", start: func(t *timing) func() bool {
		// Either the doubling or the maximum gives the length.
		retries := t.rand.IntN(3)
		first, longest := t.length>>retries, 4*t.length
		if t.chance(3) {
			first, longest = t.length, t.length
		}
		job := t.claim(conclave.WithBackoff(first, longest))
		for range retries {
			t.OK(job.Nack(t.ctx, conclave.RetryIn(time.Millisecond)))
			job = must(t.worker(t.sessions[0]).Claim(t.ctx, 1))[0]
		}
		t.during(func() error { return job.Nack(t.ctx) })
		return t.jobIs(job.ID, conclave.JobReady, conclave.JobDelayed)
	}},
	{name: "M9: the lock-delay after a break", longest: time.Minute, start: func(t *timing) func() bool {
		return t.lockDelay((*conclave.Session).Mutex, false)
	}},
	{name: "Q7: the delay of a nack", start: func(t *timing) func() bool {
		job := t.claim(conclave.WithBackoff(time.Millisecond, time.Millisecond))
		opts := []conclave.NackOption{conclave.RetryIn(t.length), conclave.NotFailed()}[:1+t.rand.IntN(2)]
		if t.chance(2) {
			t.during(func() error { return job.Nack(t.ctx, opts...) })
		} else {
			t.during(func() error { return errOf(t.sdk.Txn().Then(job.OpNack(opts...)).Commit(t.ctx)) })
		}
		return t.jobIs(job.ID, conclave.JobReady, conclave.JobDelayed)
	}},
	{name: "Q20: a time limit", start: func(t *timing) func() bool {
		opts := []conclave.EnqueueOption{conclave.WithBackoff(time.Hour, time.Hour)}
		if t.chance(2) {
			opts = append(opts, conclave.WithJobTimeout(t.length))
		} else {
			t.OK(t.queue().Set(t.ctx, conclave.JobTimeout(t.length)))
		}
		job := t.claim(opts...)
		t.OK(job.Progress(t.ctx, "an extension"))
		return t.jobIs(job.ID, conclave.JobDelayed, conclave.JobClaimed)
	}},
	{name: "M18: the lock-delay of a slot", longest: time.Minute, start: func(t *timing) func() bool {
		return t.lockDelay(func(s *conclave.Session, name string, opts ...conclave.MutexOption) *conclave.Mutex {
			return s.Semaphore(name, 1, opts...)
		}, t.chance(2))
	}},
	{name: "Q7: the backoff after a time limit", start: func(t *timing) func() bool {
		job := t.claim(conclave.WithJobTimeout(t.length/2), conclave.WithBackoff(t.length/2, t.length))
		return t.jobIs(job.ID, conclave.JobReady, conclave.JobClaimed, conclave.JobDelayed)
	}},
	{name: "Q1: the retention of a done job", start: func(t *timing) func() bool {
		var opts []conclave.EnqueueOption
		if t.chance(2) {
			opts = append(opts, conclave.WithRetain(t.length))
		} else {
			t.OK(t.queue().Set(t.ctx, conclave.RetainDone(t.length)))
		}
		job := t.claim(opts...)
		t.during(func() error { return job.Ack(t.ctx) })
		return t.jobIs(job.ID, removed, conclave.JobDone)
	}},
	{name: "M5: the timeout of a wait", longest: 10 * time.Minute, start: func(t *timing) func() bool {
		must(t.session().Mutex(t.name).Lock(t.ctx))
		m := t.session().Mutex(t.name, conclave.WithWait(t.length))
		t.earliest = t.load.history.Now()
		ended := t.wait(m)
		t.latest = t.load.history.Now()
		return func() bool {
			if must(t.sdk.GetMutex(t.ctx, t.name)).Waiting > 0 {
				return true
			}
			t.Rejected("M5", "a wait beyond its timeout", <-ended, conclave.ErrWaitTimeout)
			return false
		}
	}},
	{name: "Q1: the retention of a dead job", start: func(t *timing) func() bool {
		t.OK(t.queue().Set(t.ctx, conclave.ExpireDead(t.length)))
		job := t.claim()
		t.during(func() error { return job.Bury(t.ctx, "measured") })
		return t.jobIs(job.ID, removed, conclave.JobDead)
	}},
	{name: "Q16: a pause", start: func(t *timing) func() bool {
		must(t.queue().Enqueue(t.ctx, nil))
		worker := t.worker(t.session())
		t.during(func() error { return t.queue().Pause(t.ctx, "measured", t.length) })
		return func() bool { return len(must(worker.TryClaim(t.ctx, 1))) == 0 }
	}},
	{name: "T3: the expiry of a holder", start: func(t *timing) func() bool {
		// The SDK would renew the lease.
		at := t.choose(t.load.pool.singles(history.Timers))
		waiter := t.session()
		var lease int64
		t.during(func() (err error) {
			lease, err = at.grant(t.ctx, t.namespace, 0, t.length)
			return err
		})
		t.OK(toldBy(errOf(at.mutexes.AcquireMutex(t.ctx, &conclavev1.AcquireMutexRequest{Namespace: t.namespace, Name: t.name, LeaseId: lease}))))
		return t.stillWaits(t.wait(waiter.Mutex(t.name)))
	}},
	{name: "a claim", longest: time.Hour, start: (*timing).rawClaim},
	{name: "Q7: the delay of Later", start: (*timing).later},
	{name: "M9: the lock-delay of a converted hold or a multi-lock", longest: time.Minute, start: (*timing).otherLockDelay},
	{name: "Q16: a pause with a waiting worker", start: func(t *timing) func() bool {
		id, worker := must(t.queue().Enqueue(t.ctx, nil)), t.worker(t.session())
		t.during(func() error { return t.queue().Pause(t.ctx, "measured", t.length) })
		return t.awaitClaim(worker, id)
	}},
	{name: "M21: a reservation", start: (*timing).reservation},
	{name: "Q19: a refill with a waiting worker", longest: time.Hour, start: func(t *timing) func() bool {
		t.OK(t.queue().Set(t.ctx, conclave.MaxRate(conclave.Per(t.length, 1), conclave.Burst(1))))
		t.claim()
		return t.awaitClaim(t.worker(t.sessions[0]), must(t.queue().Enqueue(t.ctx, nil)))
	}},
}
