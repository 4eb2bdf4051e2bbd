package workload

import (
	"context"
	"slices"
	"sync"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// startedJobs records the jobs that handlers have started. Any goroutine may use it.
type startedJobs struct {
	mu   sync.Mutex
	jobs []*conclave.Job
}

func (s *startedJobs) add(job *conclave.Job) (count int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.jobs = append(s.jobs, job)
	return len(s.jobs)
}

func (s *startedJobs) list() []*conclave.Job {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.jobs)
}

// claimAhead runs a worker whose handler is faster than a commit, until it hangs and its process crashes. Another
// worker then finishes the backlog.
func claimAhead(t *trial) {
	const jobs, limit = 60, 2
	ctx, q, limited := t.ctx, t.sdk.Queue("q"), t.chance(4)
	if limited {
		t.OK(q.Set(ctx, conclave.MaxRunning(limit)))
	}
	txn := t.sdk.Txn()
	for range jobs {
		txn.Then(conclave.OpEnqueue("q", nil, conclave.WithRetain(time.Hour), anyOf[conclave.EnqueueOption](t,
			conclave.WithPriority(0), conclave.WithPriority(0), conclave.WithPriority(1), conclave.WithGroup("g"))))
	}
	must(txn.Commit(ctx))

	var started startedJobs
	hangsAt, began, hung := 10+t.rand.IntN(20), time.Now(), make(chan struct{})
	work := func(s *conclave.Session, handlers int) {
		t.background.Go(func() {
			_ = s.Worker("q", conclave.WithClaimFor(time.Hour)).Work(ctx, handlers, func(ctx context.Context, job *conclave.Job) error { // it ends with its session
				if started.add(job) == hangsAt {
					close(hung)
					<-ctx.Done()
				}
				return ctx.Err()
			}, conclave.FinishWithin(0))
		})
	}
	crashing := t.session("crashing")
	work(crashing, 1)
	select {
	case <-hung:
	case <-ctx.Done():
	}
	// After a request has timed out, the job that it claimed for the handler may still be in transit.
	prompt := time.Since(began) < 4*time.Second
	claimed := must(q.Stats(ctx)).Claimed
	t.Require("Q16", !limited || claimed <= limit, "%d jobs are claimed with a limit of %d", claimed, limit)
	crashing.Detach()
	must(t.sdk.RevokeLease(ctx, crashing.ID(), "crashed"))
	for _, job := range collect(q.Peek(ctx, conclave.JobReady)) {
		ran := slices.ContainsFunc(started.list(), func(j *conclave.Job) bool { return j.ID == job.ID })
		t.Require("Q27", ran || job.Attempt == 0 || !prompt, "job %d has lost an attempt without a start", job.ID)
	}

	work(t.session("healthy"), 3)
	t.until(func() bool { return must(q.Stats(ctx)).Done == jobs })
	checkStarts(t, started.list(), collect(q.Peek(ctx, conclave.JobDone)))
}

// checkStarts checks the order of the claims, which their receipts show.
func checkStarts(t *trial, started []*conclave.Job, done []*conclave.JobInfo) {
	claimedOnce := func(job *conclave.Job) bool {
		return slices.ContainsFunc(done, func(d *conclave.JobInfo) bool { return d.ID == job.ID && len(d.History) == 1 })
	}
	var passed, overlapped conclave.JobID
	for _, a := range started {
		for _, b := range started {
			if a.Group != "" && b.Group != "" && a.ID < b.ID && a.Receipt > b.Receipt {
				overlapped = b.ID
			}
			if a.Group == "" && a.Priority > b.Priority && a.Receipt > b.Receipt && claimedOnce(a) {
				passed = a.ID
			}
		}
	}
	t.Require("Q3", passed == 0, "job %d was claimed after one with a lower priority", passed)
	t.Require("Q4", overlapped == 0, "job %d was claimed before an earlier one of its group had ended", overlapped)
}
