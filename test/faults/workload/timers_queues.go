package workload

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

func (t *timing) queue() *conclave.Queue { return t.sdk.Queue(t.name) }

// worker returns one whose claims outlast the measurement.
func (t *timing) worker(s *conclave.Session) *conclave.Worker {
	return s.Worker(t.name, conclave.WithClaimFor(2*time.Minute))
}

// claim adds a job and claims it, which starts its time limit.
func (t *timing) claim(opts ...conclave.EnqueueOption) *conclave.Job {
	must(t.queue().Enqueue(t.ctx, nil, opts...))
	worker := t.worker(t.session())
	var jobs []*conclave.Job
	t.during(func() (err error) {
		if jobs, err = worker.TryClaim(t.ctx, 1); err == nil && len(jobs) == 0 {
			return errAbandoned // the response came after the time limit
		}
		return err
	})
	return jobs[0]
}

// removed is the state of a job that does not exist.
const removed = conclave.JobState(0)

// jobIs returns a read of whether a job is in one of some states. If not, it must be in the state next.
func (t *timing) jobIs(id conclave.JobID, next conclave.JobState, states ...conclave.JobState) func() bool {
	return func() bool {
		state := removed
		if job, err := t.queue().Get(t.ctx, id); !errors.Is(err, conclave.ErrJobNotFound) {
			state = must(job, err).State
		}
		t.Require("Q1", state == next || slices.Contains(states, state), "a job is %v instead of %v or %v", state, states, next)
		return state != next
	}
}

// rawClaim claims a job without the SDK, which would keep extending the claim. It may extend it once.
func (t *timing) rawClaim() (pending func() bool) {
	at, session := t.choose(t.load.pool.singles(history.Timers)), t.session()
	id, length := must(t.queue().Enqueue(t.ctx, nil, conclave.WithBackoff(time.Hour, time.Hour))), durationpb.New(t.length)
	var claimed *conclavev1.ClaimJobsResponse
	t.during(func() (err error) {
		claimed, err = at.queues.ClaimJobs(t.ctx, &conclavev1.ClaimJobsRequest{Namespace: t.namespace, Queue: t.name, LeaseId: int64(session.ID()), Max: 1, ClaimFor: length})
		return toldBy(err)
	})
	t.Equal("Q1", "the number of claimed jobs", len(claimed.GetJobs()), 1)
	if t.chance(2) {
		pause.For(t.ctx, 300*time.Millisecond)
		t.during(func() error {
			return toldBy(errOf(at.queues.ExtendClaim(t.ctx, &conclavev1.ExtendClaimRequest{
				Namespace: t.namespace, Queue: t.name, JobId: uint64(id), Receipt: claimed.GetJobs()[0].GetReceipt(), ClaimFor: length,
			})))
		})
	}
	return t.jobIs(id, conclave.JobDelayed, conclave.JobClaimed)
}

// later lets a handler postpone its job. The queue is paused, so that the job then stays ready.
func (t *timing) later() (pending func() bool) {
	id, worker, handled := must(t.queue().Enqueue(t.ctx, nil)), t.worker(t.session()), make(chan error, 1)
	report := func(err error) {
		select {
		case handled <- err:
		default: // only the first counts
		}
	}
	t.during(func() error {
		t.waiters.Go(func() {
			report(errors.Join(errAbandoned, worker.Work(t.ctx, 1, func(ctx context.Context, _ *conclave.Job) error {
				report(t.queue().Pause(ctx, "measured", 0))
				return conclave.Later(t.length, nil)
			})))
		})
		for t.OK(<-handled); must(t.queue().Get(t.ctx, id)).State == conclave.JobClaimed; {
			pause.For(t.ctx, 50*time.Millisecond)
		}
		return context.Cause(t.sessions[0].Context()) // the jobs of a lost session are ready at once
	})
	return t.jobIs(id, conclave.JobReady, conclave.JobDelayed)
}

// awaitClaim lets a worker wait for a ready job, and returns a read of whether it still does.
func (t *timing) awaitClaim(worker *conclave.Worker, id conclave.JobID) (pending func() bool) {
	t.waiters.Go(func() { _, _ = worker.Claim(t.ctx, 1) }) // after a failure, the measurement times out
	return func() bool {
		for must(t.queue().Stats(t.ctx)).WaitingWorkers == 0 {
			if must(t.queue().Get(t.ctx, id)).State != conclave.JobReady {
				return false
			}
			pause.For(t.ctx, 50*time.Millisecond) // the request has not arrived yet
		}
		return true
	}
}
