package conformance

import (
	"slices"
	"strings"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// observed returns what the driver's observer has reported about the operations whose text has a prefix.
func (r *rig) observed(prefix string) (all []string) {
	r.driver.mu.Lock()
	defer r.driver.mu.Unlock()
	for _, m := range r.driver.events {
		if m.Event == "observed" && strings.HasPrefix(m.Message, prefix) {
			all = append(all, strings.TrimPrefix(m.Message, prefix))
		}
	}
	return all
}

// observes requires exactly these outcomes of the operations of one type and name.
func (r *rig) observes(operation string, outcomes ...string) {
	r.until(operation+" to be observed", func() bool { return len(r.observed(operation+" ")) >= len(outcomes) })
	r.elapse(100 * time.Millisecond)
	got := r.observed(operation + " ")
	r.require(slices.Equal(got, outcomes), "%s: the outcomes are %q, want %q", operation, got, outcomes)
}

// observing continues with a driver that has an observer, and runs a case.
func observing(steps func(*rig)) func(*rig) {
	return func(r *rig) {
		r.restart("DRIVER_OBSERVE=1")
		steps(r)
	}
}

// observedBlock starts a block, and returns once its code runs.
func (r *rig) observedBlock(grant *grantKind, form string) *scene {
	s := cell{grant: grant, form: form}.begin(r, fields{"ttl_ms": longTTL})
	s.event("enter")
	return s
}

// observerCases are about telemetry.
var observerCases = map[string]func(*rig){
	"Observer/Spans": sameSpans,

	"Observer/Lock": observing(func(r *rig) {
		for _, failure := range []string{"", "declined"} {
			s := r.observedBlock(lockGrant, "plain")
			r.do("finish", fields{"of": s.operation, "value": failure})
			s.response()
		}
		s := r.observedBlock(lockGrant, "swallowing")
		r.breakHold(resource)
		s.response()
		r.observes("conclave.lock.wait "+resource, "granted", "granted", "granted")
		r.observes("conclave.block "+resource, "ok", "failed", "lost")
		r.observes("conclave.block.lost "+resource, "lost")
	}),

	"Observer/Waits": observing(func(r *rig) {
		r.take("m")
		r.start("lock", fields{"name": "m", "ttl_ms": longTTL, "timeout_ms": 200 * time.Millisecond}).fails()
		waiting := r.start("lock", fields{"name": "m", "ttl_ms": longTTL})
		r.observes("conclave.lock.wait m", "timeout")
		r.waiters("m", 1)
		waiting.cancel()
		r.observes("conclave.lock.wait m", "timeout", "canceled")
	}),

	"Observer/LostSession": observing(func(r *rig) {
		r.lock(longTTL)
		r.streaming("WatchLease")
		r.revoke(r.mutex("m").Hold.Lease)
		r.observes("conclave.block.lost m", "lost")
		r.observes("conclave.session.lost -", "lost")
	}),

	"Observer/Term": observing(func(r *rig) {
		s := r.observedBlock(termGrant, "plain")
		termGrant.interrupt(r)
		s.event("enter")
		r.do("finish", fields{"of": s.operation})
		r.observes("conclave.term "+resource, "lost", "ok")
	}),

	"Observer/Jobs": observing(func(r *rig) {
		worker := r.idleWorker()
		r.do("enqueue", fields{"name": "q", "value": "job", "backoff_ms": time.Hour})
		r.observes("conclave.job.send q", "ok")
		r.do("finish", fields{"of": worker, "job": worker.event("job").Job, "value": "declined"})
		outcomes := []string{"failed"}
		for _, end := range [][2]string{{"", "done"}, {"Later", "postponed"}, {"Bury", "buried"}} {
			r.observes("conclave.job q", outcomes...)
			r.do("finish", fields{"of": worker, "job": r.started(worker), "value": end[0]})
			outcomes = append(outcomes, end[1])
		}
		r.observes("conclave.job q", outcomes...)
		r.started(worker, conclave.WithJobTimeout(time.Second), conclave.WithMaxAttempts(1))
		r.observes("conclave.job q", append(outcomes, "timeout")...)
	}),

	"Observer/RejectedAck": observing(func(r *rig) {
		worker := r.idleWorker()
		for _, method := range []string{"Txn", "AckJob"} {
			r.Handle(method, func(c *proxy.Call) { deny(c, conclavev1.ErrorReason_ERROR_REASON_PERMISSION_DENIED) })
		}
		r.do("finish", fields{"of": worker, "job": r.started(worker)})
		r.observes("conclave.job q", "lost")
	}),
}

// started enqueues a job, and returns its ID once a worker runs it.
func (r *rig) started(worker *operation, opts ...conclave.EnqueueOption) int64 {
	r.enqueue(opts...)
	return worker.event("job").Job
}
