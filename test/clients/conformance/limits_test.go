package conformance

import (
	"errors"
	"strings"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
)

// exceedQuota sets a size quota that any data exceeds, and waits until a put is rejected.
func (r *rig) exceedQuota() {
	maxBytes := int64(1)
	_, err := r.root.SetQuota(r.brief(), r.namespace, conclave.QuotaChange{MaxBytes: &maxBytes})
	r.must(err)
	r.until("the namespace to exceed its quota", r.overQuota)
}

// overQuota puts a key, and reports whether the size quota has rejected it.
func (r *rig) overQuota() bool {
	_, err := r.root.Put(r.brief(), "probe", "")
	r.require(err == nil || errors.Is(err, conclave.ErrQuotaExceeded), "%v", err)
	return err != nil
}

// limitCases are about a namespace that is over its size quota (promise S6).
var limitCases = map[string]func(*rig){
	"NewWorkerOverQuota": func(r *rig) {
		jobs := []conclave.JobID{r.enqueue(), r.enqueue(), r.enqueue()}
		r.exceedQuota()
		r.require(len(r.Calls("GrantLease")) == 0, "the client already has a session")
		work := r.work(1)
		for _, id := range jobs {
			r.do("finish", fields{"of": work, "job": work.event("job").Job})
			r.jobIn(id, conclave.JobDone)
		}
		r.require(r.overQuota(), "the namespace is no longer over its quota")
	},

	// The server trims the report, so clients need no rule for this.
	"FailureOverQuota": func(r *rig) {
		id := r.enqueue(conclave.WithMaxAttempts(1))
		r.exceedQuota()
		work := r.work(1)
		r.do("finish", fields{"of": work, "job": work.event("job").Job, "value": strings.Repeat("x", 500)})
		job := r.jobIn(id, conclave.JobDead)
		reason := job.History[len(job.History)-1].Reason
		r.require(job.Stack == "" && reason != "" && len(reason) < 100, "the job has the reason %q and the stack trace %q", reason, job.Stack)
	},

	// The mark lets the job in after new jobs have been stopped (guarantee Q23).
	"HandlerMarksItsJobs": func(r *rig) {
		marked := func(job *conclavev1.EnqueueRequest) bool { return job.GetContinuing() }
		r.do("enqueue", fields{"name": "q", "value": "spawns"})
		r.require(!marked(r.Calls("Enqueue")[0].Request.(*conclavev1.EnqueueRequest)), "a job from outside a handler is marked")
		r.work(1)
		var jobs []*conclavev1.EnqueueRequest
		r.until("the handler's jobs", func() bool {
			jobs = nil
			for _, c := range r.Calls("") {
				if job, ok := c.Request.(*conclavev1.EnqueueRequest); ok && job.GetQueue() == "next" {
					jobs = append(jobs, job)
				} else if txn, ok := c.Request.(*conclavev1.TxnRequest); ok && len(txn.GetSuccess()) > 0 && txn.GetSuccess()[0].GetEnqueue() != nil {
					jobs = append(jobs, txn.GetSuccess()[0].GetEnqueue())
				}
			}
			return len(jobs) >= 2
		})
		r.require(marked(jobs[0]) && marked(jobs[1]), "the handler's jobs are %v", jobs)
	},

	// No earlier attempt is in doubt, so the rejection is the outcome.
	"NewRequestsOverQuota": func(r *rig) {
		r.take("first") // this lock is most of what the namespace stores
		r.exceedQuota()
		r.start("lock", fields{"name": "m", "ttl_ms": longTTL}).fails("QUOTA_EXCEEDED")
		r.start("register", fields{"name": "web", "key": "a", "value": "127.0.0.1:80", "ttl_ms": longTTL}).fails("QUOTA_EXCEEDED")
		r.until("both sessions to be revoked", func() bool { return len(r.Calls("RevokeLease")) >= 2 })
	},

	"ResentWaitOverQuota": func(r *rig) {
		first := r.take("m")
		lock := r.start("lock", fields{"name": "m", "ttl_ms": longTTL})
		r.waiters("m", 1)
		r.exceedQuota()
		before := len(r.Calls("AcquireMutex"))
		r.Reset()
		r.until("the wait to resume", func() bool { return len(r.Calls("AcquireMutex")) > before })
		r.must(first.Unlock(r.brief()))
		token, hold := lock.ok().Token, r.mutex("m").Hold
		r.require(hold != nil && int64(hold.Token) == token, "the client has token %d, and the hold is %v", token, hold)
		r.do("release", fields{"of": lock})
		r.require(r.overQuota(), "the namespace is no longer over its quota")
	},
}
