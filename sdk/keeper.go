package conclave

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"
)

// keeper renews one lease until its deadline passes or the service reports that
// the lease is gone. It does no networking itself.
type keeper struct {
	deadline *deadline
	ttl      time.Duration
	log      *slog.Logger
	// renew makes one attempt to renew the lease and returns its TTL.
	renew func(ctx context.Context) (time.Duration, error)
	// hurry triggers a renewal now, when it is doubtful that the lease exists.
	hurry chan struct{}
	// renewed is closed after the first renewal.
	renewed chan struct{}
}

func newKeeper(d *deadline, ttl time.Duration, log *slog.Logger, renew func(context.Context) (time.Duration, error)) *keeper {
	return &keeper{deadline: d, ttl: ttl, log: log, renew: renew, hurry: make(chan struct{}, 1), renewed: make(chan struct{})}
}

// check triggers a renewal to find out whether the lease exists.
func (k *keeper) check() {
	select {
	case k.hurry <- struct{}{}:
	default:
	}
}

// run renews the lease a third of the TTL after it sent the last successful renewal. After a
// failure it retries quickly, to find a node that answers in the remaining two thirds. It
// ends with ctx, the deadline's context.
func (k *keeper) run(ctx context.Context) {
	timer := time.NewTimer(k.interval())
	defer timer.Stop()
	failures := backoff{}
	for first := true; ; {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-k.hurry:
		}
		// If this process was stopped, a renewal may still succeed after others
		// have learned of the expiry, so check the clock first.
		if k.deadline.passed() {
			return
		}
		sent := k.deadline.now()
		ttl, err := k.once(ctx)
		switch {
		case err == nil:
			failures.reset()
			k.ttl = ttl
			if !k.deadline.extend(sent, ttl) {
				return
			}
			if first {
				close(k.renewed)
				first = false
			}
			timer.Reset(k.interval() - time.Since(sent.monotonic)) // the timer's own clock; see suspendWatch
		case ctx.Err() != nil, k.endIfGone(err):
			return
		default:
			k.log.Warn("session: a renewal failed", "error", err, "left", k.deadline.left())
			timer.Reset(min(failures.next(1), k.ttl/10))
		}
	}
}

// endIfGone ends the session if err says that its lease no longer exists, and reports whether it
// does.
func (k *keeper) endIfGone(err error) bool {
	gone := isReason(err, reasonLeaseNotFound, reasonNoNamespace)
	if gone {
		k.deadline.stop(&Error{Reason: reasonSessionLost, Message: "the server has ended the session", cause: err})
	}
	return gone
}

// once limits an attempt so that several fit before hold-until.
func (k *keeper) once(ctx context.Context) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, max(k.ttl/5, 20*time.Millisecond))
	defer cancel()
	return k.renew(ctx)
}

// interval returns the time to the next renewal, randomized to spread the
// renewals of sessions that began together.
func (k *keeper) interval() time.Duration {
	third := k.ttl / 3
	return third - rand.N(third/10+1)
}
