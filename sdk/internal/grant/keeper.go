package grant

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// renewal is one attempt to renew a lease.
type renewal interface {
	// send returns when the service has responded. It may run beside that of other attempts.
	send(ctx context.Context) error
	// next prepares the attempt after this one, while those in open have no response.
	next(open []renewal) renewal
	// overtaken reports that a later attempt has succeeded first, so that the client leaves this one's node.
	overtaken()
	// finish completes a successful attempt after all others have ended, and returns the lease's TTL.
	finish() (time.Duration, error)
}

// attempt is a renewal that the keeper has begun.
type attempt struct {
	renewal
	sent Stamp
	// took and err are those of send.
	took time.Duration
	err  error
}

// Keeper renews one lease until its deadline passes or the service reports that
// the lease is gone. It does no networking itself.
type Keeper struct {
	deadline *Deadline
	ttl      time.Duration
	log      *slog.Logger
	errs     fault.Builder
	prepare  func(routine bool) renewal
	failures call.Backoff
	// hurry triggers a renewal now, when it is doubtful that the lease exists.
	hurry chan struct{}
	// renewed is closed after the first renewal.
	renewed chan struct{}
	// created is when its client was, and the origin of the times at which that sends renewals.
	created time.Time
}

func newKeeper(d *Deadline, ttl time.Duration, log *slog.Logger, errs fault.Builder, prepare func(routine bool) renewal) *Keeper {
	return &Keeper{deadline: d, ttl: ttl, log: log, errs: errs, prepare: prepare, hurry: make(chan struct{}, 1), renewed: make(chan struct{})}
}

// Check triggers a renewal to find out whether the lease exists.
func (k *Keeper) Check() {
	select {
	case k.hurry <- struct{}{}:
	default:
	}
}

// RenewEarly triggers renewals, with growing pauses, until stop is called.
func (k *Keeper) RenewEarly() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	began := time.Now()
	go func() {
		for pause.For(ctx, max(250*time.Millisecond, time.Since(began)/20)) {
			k.Check()
		}
	}()
	return cancel
}

// run renews the lease a third of the TTL after the last successful renewal. It ends with ctx, the
// deadline's context.
func (k *Keeper) run(ctx context.Context) {
	timer := time.NewTimer(k.untilRenewal(0))
	defer timer.Stop()
	for first := true; ; {
		routine := true
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-k.hurry:
			routine = false
		}
		a := k.renew(ctx, routine)
		if a == nil {
			return
		}
		ttl, err := a.finish()
		switch {
		case err == nil:
			k.failures.Reset()
			k.ttl = ttl
			if !k.deadline.Extend(a.sent, ttl) {
				return
			}
			if first {
				close(k.renewed)
				first = false
			}
			// Counting from the response lets slow responses lower the load that causes them.
			elapsed := time.Since(a.sent.monotonic) - min(a.took, ttl/6) // the timer's own clock; see suspendWatch
			timer.Reset(k.untilRenewal(elapsed))
		case ctx.Err() != nil, k.endIfGone(err):
			return
		default:
			timer.Reset(k.failed(err))
		}
	}
}

// renew makes attempts until one succeeds, and returns it, or nil if the session has ended. The next
// attempt follows quickly after a failure, and after two thirds of the time left without a response. The earlier
// one then remains open, because the cluster may be slow rather than the node silent. The client leaves
// that node only if a later attempt succeeds first. New connections prolong an overload, so both happen late.
func (k *Keeper) renew(ctx context.Context, routine bool) *attempt {
	var sending sync.WaitGroup
	defer sending.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended, next := make(chan *attempt), time.NewTimer(0)
	defer next.Stop()
	var open []renewal // those without a response, in order
	var latest renewal
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-next.C:
			// If this process was stopped, a renewal may still succeed after others
			// have learned of the expiry, so check the clock first.
			if k.deadline.Passed() {
				return nil
			}
			a := &attempt{sent: k.deadline.Now()} // before the grants are listed
			if len(open) == 0 {
				a.renewal = k.prepare(routine && latest == nil)
			} else {
				k.log.Warn("session: a renewal has no response yet", "left", k.deadline.Left())
				a.renewal = latest.next(open)
			}
			latest, open = a.renewal, append(open, a.renewal)
			sending.Go(func() {
				a.err = a.send(ctx)
				a.took = time.Since(a.sent.monotonic)
				select {
				case ended <- a:
				case <-ctx.Done():
				}
			})
			next.Reset(max(k.deadline.Left()*2/3, k.ttl/20))
		case a := <-ended:
			i := slices.Index(open, a.renewal)
			if a.err == nil {
				for _, earlier := range open[:i] {
					earlier.overtaken()
				}
				return a
			}
			open = slices.Delete(open, i, i+1)
			if ctx.Err() != nil || k.endIfGone(a.err) {
				return nil
			}
			if delay := k.failed(a.err); a.renewal == latest {
				next.Reset(delay)
			}
		}
	}
}

// failed logs an error and returns the pause before the next attempt.
func (k *Keeper) failed(err error) time.Duration {
	k.log.Warn("session: a renewal failed", "error", err, "left", k.deadline.Left())
	return min(k.failures.Next(1), k.ttl/10)
}

// endIfGone ends the session if err says that its lease no longer exists, and reports whether it
// does.
func (k *Keeper) endIfGone(err error) bool {
	gone := fault.Is(err, fault.LeaseNotFound, fault.NoNamespace)
	if gone {
		k.deadline.Stop(k.errs.Of(fault.Info{Reason: fault.SessionLost, Message: "the server has ended the session", Cause: err}))
	}
	return gone
}

// untilRenewal returns the time to the next renewal, if the last one was so long ago. It is randomized to
// spread the renewals of sessions that began together, and rounded down to one of 300 times in each TTL, so that
// those of one client share writes and log entries.
func (k *Keeper) untilRenewal(elapsed time.Duration) time.Duration {
	third, step := k.ttl/3, max(k.ttl/300, 1)
	wait := third - rand.N(9*step) - elapsed // with the rounding, up to a tenth less
	return wait - max(time.Now().Add(wait).Sub(k.created)%step, 0)
}
