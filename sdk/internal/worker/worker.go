package worker

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

const (
	// A claim counts from its grant, which the SDK only knows to be later than
	// the request. So requests that wait are kept short.
	claimWait = 5 * time.Second

	// confirmAfter is how long a job runs before its claim is confirmed. A shorter job saves that commit.
	confirmAfter = 250 * time.Millisecond

	// Why jobs are returned before they were started.
	stoppedWaiting = "the worker had stopped waiting"
	tooLate        = "the job reached the worker too late"
)

// Worker claims the jobs of one queue for a session.
type Worker struct {
	session *Session
	name    string // of the queue
}

// Options say how jobs are claimed.
type Options struct {
	// Purpose replaces the purpose in the session's card, unless it is empty.
	Purpose string
	// ClaimFor is how long a claim lasts without an extension.
	ClaimFor time.Duration
	// Wait limits the wait for the first job. 0 is no limit.
	Wait time.Duration
	// ConfirmLater starts a job before its claim is confirmed, where the service allows it.
	ConfirmLater bool
}

// Claim claims up to n jobs, and waits for the first job.
func (w *Worker) Claim(ctx context.Context, n int, cfg Options) ([]*Job, error) {
	began := w.session.lease.Deadline.Now()
	for {
		// A claim counts from its request, so the response must arrive well before the claim ends.
		wait := min(max(cfg.ClaimFor/3, claimWait), cfg.ClaimFor/2, call.Reattach)
		if cfg.Wait > 0 {
			wait = min(wait, cfg.Wait-began.Age())
			if wait <= 0 {
				return nil, w.session.calls.Errors.New(fault.WaitTimeout, "no job became ready")
			}
		}
		jobs, err := w.claimOnce(ctx, n, wait, cfg)
		// This request has its own time limit, which is not the caller's, and a
		// cancel may be meant for another claim of this session.
		if fault.Is(err, fault.WaitTimeout, fault.WaitCanceled) {
			err = nil
		}
		if err != nil || len(jobs) > 0 {
			return jobs, err
		}
	}
}

// TryClaim claims up to n jobs that are ready now.
func (w *Worker) TryClaim(ctx context.Context, n int, cfg Options) ([]*Job, error) {
	return w.claimOnce(ctx, n, 0, cfg)
}

// Each claims one job after another, and calls yield in a block under each claim, until yield returns false.
func (w *Worker) Each(ctx context.Context, cfg Options, yield func(*Job) bool) error {
	for {
		jobs, err := w.Claim(ctx, 1, cfg)
		if err != nil {
			return err
		}
		for _, job := range jobs {
			more := true
			if skipped := grant.Under(func() { more = yield(job) }, job.block()); skipped != nil {
				w.session.giveBack([]*Job{job}, tooLate)
			}
			if !more {
				return nil
			}
		}
	}
}
