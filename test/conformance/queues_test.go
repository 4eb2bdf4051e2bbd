package conformance

import (
	"slices"
	"strings"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/conformance/proxy"
)

// claim is how long a claim lasts unless it is extended.
const claim = 4 * time.Second

func (r *rig) work(concurrency int) *operation {
	return r.start("work", fields{"name": "q", "concurrency": concurrency, "claim_ms": claim, "grace_ms": time.Second, "ttl_ms": longTTL})
}

func (r *rig) enqueue(opts ...conclave.EnqueueOption) conclave.JobID {
	id, err := r.root.Queue("q").Enqueue(r.brief(), []byte("grüße"), append(opts, conclave.WithRetain(time.Hour))...)
	r.must(err)
	return id
}

// jobIn waits until a job is in a state.
func (r *rig) jobIn(id conclave.JobID, state conclave.JobState) (job *conclave.JobInfo) {
	r.until("the job to be "+state.String(), func() bool {
		var err error
		job, err = r.root.Queue("q").Get(r.brief(), id)
		r.must(err)
		return job.State == state
	})
	return job
}

// queueCases are about workers.
var queueCases = map[string]func(*rig){
	"JobHasItsToken": func(r *rig) {
		id, err := r.root.Queue("q").Enqueue(r.brief(), []byte("job"))
		r.must(err)
		token := r.start("work", fields{"name": "q", "concurrency": 1, "claim_ms": longTTL, "grace_ms": ttl}).event("job").Token
		_, err = r.root.Txn().If(conclave.ClaimGuard("q", id, conclave.Token(token))).Commit(r.brief())
		r.require(err == nil, "the job's token %d is not its receipt: %v", token, err)
	},

	"JobHeadersComeFromTheCaller": func(r *rig) {
		const caller, own = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01", "own"
		r.do("enqueue", fields{"name": "q", "value": "job", "trace": caller})
		r.do("enqueue", fields{"name": "q", "value": "job", "trace": caller, "txn": true})
		r.do("enqueue", fields{"name": "q", "value": "job", "trace": caller, "key": own})
		r.do("enqueue", fields{"name": "q", "value": "job"})
		var got []string
		for job, err := range r.root.Queue("q").Peek(r.brief(), conclave.JobReady) {
			r.must(err)
			got = append(got, job.Headers["traceparent"])
		}
		r.require(slices.Equal(got, []string{caller, caller, own, ""}), "the jobs have the headers %q", got)
	},

	"BlockedLoggerAndClaim": func(r *rig) {
		_, err := r.root.Queue("q").Enqueue(r.brief(), []byte("job"))
		r.must(err)
		work := r.start("work", fields{"name": "q", "concurrency": 1, "claim_ms": ttl, "grace_ms": ttl, "ttl_ms": longTTL})
		work.event("job")
		r.streaming("WatchLease")
		r.do("block_log", nil)
		r.Handle("ExtendClaim", noQuorum)
		r.until("the claim to expire", func() bool {
			stats, err := r.root.Queue("q").Stats(r.brief())
			r.must(err)
			return stats.Claimed == 0
		})
		work.lostByNow()
	},

	// A claim's deadline counts from its request, so a worker must not wait long with one.
	"SlowJobAfterIdleTime": func(r *rig) {
		worker := r.work(1)
		r.elapse(claim + claim/4)
		id := r.enqueue()
		job := worker.event("job")
		r.require(job.Job == int64(id) && job.Value == "grüße" && job.Attempt == 1, "the job is %+v", job)
		r.elapse(claim + claim/4)
		worker.never("lost")
		r.do("finish", fields{"of": worker, "job": id})
		r.require(r.jobIn(id, conclave.JobDone).Attempt == 1, "the job ran again")
	},

	"OnlyFreeHandlersClaim": func(r *rig) {
		for range 5 {
			r.enqueue()
		}
		worker := r.work(2)
		running := []message{worker.event("job"), worker.event("job")}
		r.elapse(time.Second)
		stats, err := r.root.Queue("q").Stats(r.brief())
		r.must(err)
		r.require(stats.Claimed == 2, "two handlers have claimed %d jobs", stats.Claimed)
		for i := range 5 {
			r.do("finish", fields{"of": worker, "job": running[i].Job})
			if r.jobIn(conclave.JobID(running[i].Job), conclave.JobDone); len(running) < 5 {
				running = append(running, worker.event("job"))
			}
		}
	},

	"HugeFailure": func(r *rig) {
		id, worker := r.enqueue(conclave.WithMaxAttempts(1)), r.work(1)
		worker.event("job")
		r.do("finish", fields{"of": worker, "job": id, "value": "x" + strings.Repeat("€", 100_000)})
		last := r.jobIn(id, conclave.JobDead).History[0]
		r.require(last.Outcome == "nacked" && strings.Contains(last.Reason, "x€€"), "the attempt is %+v", last)
	},

	"ShutdownCostsNoAttempt": func(r *rig) {
		quick, slow := r.enqueue(), r.enqueue(conclave.WithMaxAttempts(1))
		worker := r.work(2)
		worker.event("job")
		worker.event("job")
		worker.cancel()
		r.do("finish", fields{"of": worker, "job": quick})
		worker.response()
		r.jobIn(quick, conclave.JobDone)
		r.require(r.jobIn(slow, conclave.JobReady).Attempt == 0, "the shutdown has used an attempt")
	},

	// The session lives, but the claim expires.
	"ClaimCannotBeExtended": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		r.enqueue(conclave.WithBackoff(time.Millisecond, time.Millisecond))
		worker := r.work(1)
		worker.event("job")
		r.Handle("ExtendClaim", (*proxy.Call).Hang)
		r.Handle("ClaimJobs", (*proxy.Call).Hang)
		r.Handle("NackJob", (*proxy.Call).Hang)
		_, err := r.rival().Worker("q").Claim(r.brief(), 1)
		r.must(err)
		worker.lostByNow()
	},

	"CanceledJob": func(r *rig) {
		id, worker := r.enqueue(), r.work(1)
		worker.event("job")
		r.must(r.root.Queue("q").Cancel(r.brief(), id, "obsolete"))
		worker.event("lost")
		next := r.enqueue()
		r.require(worker.event("job").Job == int64(next), "the worker did not continue")
	},

	"LostClaimResponse": func(r *rig) {
		id := r.enqueue(conclave.WithMaxAttempts(1))
		for _, method := range []string{"ClaimJobs", "AckJob"} {
			_, deliver := r.delay(method)
			deliver <- false
		}
		worker := r.work(1)
		r.do("finish", fields{"of": worker, "job": worker.event("job").Job})
		r.jobIn(id, conclave.JobDone)
	},

	"WorkerOutlivesItsSession": func(r *rig) {
		id := r.enqueue(conclave.WithBackoff(time.Millisecond, time.Millisecond))
		worker := r.work(1)
		worker.event("job")
		r.revoke(r.jobIn(id, conclave.JobClaimed).Lease)
		worker.event("lost")
		r.do("finish", fields{"of": worker, "job": worker.event("job").Job})
		r.jobIn(id, conclave.JobDone)
	},
}
