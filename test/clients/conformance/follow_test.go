package conformance

import (
	"errors"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// followCases are about producers that follow a job, and about steps that enqueue the next one.
var followCases = map[string]func(*rig){
	// Promise Q21: the job ends while the producer is cut off, and another one takes its deduplication ID.
	"WaitKeepsItsJob": func(r *rig) {
		queue := r.root.Queue("q")
		id, err := queue.Enqueue(r.brief(), nil, conclave.WithDedup("d"))
		r.must(err)
		waiter := r.start("follow", fields{"name": "q", "key": "d"})
		r.until("a request that waits", func() bool { return len(r.Calls("WaitJob")) >= 2 })
		sent := r.Count("WaitJob")
		r.elapse(300 * time.Millisecond)
		r.require(r.Count("WaitJob") <= sent+1, "the client polls")
		r.Freeze()
		jobs, err := r.rival().Worker("q").TryClaim(r.brief(), 1)
		r.must(err)
		r.must(jobs[0].Ack(r.brief()))
		r.enqueue(conclave.WithDedup("d"))
		r.Reset()
		end := waiter.ok()
		r.require(end.Job == int64(id) && end.Outcome == "done", "job %d is %q, want job %d to be done", end.Job, end.Outcome, id)
	},
	"JobWaitLeavesASilentNode": func(r *rig) {
		id := r.enqueue(conclave.WithDedup("d"))
		waiter := r.start("follow", fields{"name": "q", "key": "d"})
		r.until("a request that waits", func() bool { return len(r.Calls("WaitJob")) >= 2 })
		calls := r.Calls("WaitJob")
		r.Freeze(calls[len(calls)-1].Node)
		jobs, err := r.rival().Worker("q").TryClaim(r.brief(), 1)
		r.must(err)
		r.must(jobs[0].Ack(r.brief()))
		end := waiter.ok()
		r.require(end.Outcome == "done", "job %d is %q, want it to be done", id, end.Outcome)
	},
	// Guarantee Q25: a result that has expired differs from one that is retained, and from none.
	"ExpiredResult": func(r *rig) {
		queue := r.root.Queue("q")
		for _, result := range []string{"42", ""} {
			id, err := queue.Enqueue(r.brief(), nil, conclave.WithDedup("removed"+result), conclave.WithRetain(time.Millisecond))
			r.must(err)
			r.ackNext(result)
			r.until("the job to be removed", func() bool {
				_, err := queue.Get(r.brief(), id)
				return errors.Is(err, conclave.ErrJobNotFound)
			})
		}
		r.enqueue(conclave.WithDedup("retained"))
		r.ackNext("42")
		r.resultIsLost("removed42", "expired", "RESULT_EXPIRED")
		for key, want := range map[string]string{"removed": "", "retained": "42"} {
			end := r.do("follow", fields{"name": "q", "key": key, "read": true})
			r.require(end.Value == want && end.Loss == "", "job %q has the result %q and the loss %q, want %q and none", key, end.Value, end.Loss, want)
		}
	},
	// Guarantee Q23: a result is stored at a quota whether or not the queue retains its job.
	"ResultAtAQuota": func(r *rig) {
		r.enqueue(conclave.WithDedup("retained"))
		_, err := r.root.Queue("q").Enqueue(r.brief(), nil, conclave.WithDedup("removed"))
		r.must(err)
		jobs, err := r.rival().Worker("q").Claim(r.brief(), 2)
		r.must(err)
		r.exceedQuota()
		for i, key := range []string{"retained", "removed"} {
			r.must(jobs[i].Ack(r.brief(), conclave.WithResult([]byte("42"))))
			end := r.do("follow", fields{"name": "q", "key": key, "read": true})
			r.require(end.Value == "42" && end.Loss == "", "job %q has the result %q and the loss %q", key, end.Value, end.Loss)
		}
	},
	"AckInATransaction": ackInATransaction,

	"AckInAResentTransaction": func(r *rig) {
		r.Once("Txn", func(c *proxy.Call) {
			c.Fetch()
			c.Abort()
		})
		ackInATransaction(r)
	},
}

// ackInATransaction requires that a handler's failure after its ack is not reported.
func ackInATransaction(r *rig) {
	id, worker := r.enqueue(), r.work(1)
	worker.event("job")
	r.do("step", fields{"of": worker, "job": id, "name": "q"})
	r.do("finish", fields{"of": worker, "job": id, "value": "a failure after the commit"})
	worker.event("job")
	stats, err := r.root.Queue("q").Stats(r.brief())
	r.must(err)
	r.require(stats.Enqueued == 2 && stats.Acked == 1, "%d jobs were enqueued and %d acked", stats.Enqueued, stats.Acked)
	r.require(len(r.Calls("AckJob"))+len(r.Calls("NackJob")) == 0, "the client reported a second outcome")
}

// ackNext claims the next job, and acks it with a result.
func (r *rig) ackNext(result string) {
	jobs, err := r.rival().Worker("q").Claim(r.brief(), 1)
	r.must(err)
	r.must(jobs[0].Ack(r.brief(), conclave.WithResult([]byte(result))))
}

// resultIsLost requires that waiting for a job succeeds and reports a loss, and that reading its result fails.
func (r *rig) resultIsLost(dedupID, loss, reason string) {
	end := r.do("follow", fields{"name": "q", "key": dedupID})
	r.require(end.Outcome == "done" && end.Loss == loss, "job %q is %q with the loss %q, want done and %q", dedupID, end.Outcome, end.Loss, loss)
	r.start("follow", fields{"name": "q", "key": dedupID, "read": true}).fails(reason)
}
