package grant

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// renewal is one attempt to renew a lease.
type renewal interface {
	// send returns when the service has responded. It may run beside that of other attempts.
	send(ctx context.Context) error
	// overdue reports that send takes long, so that the next attempt goes to another node.
	overdue()
	// finish completes a successful attempt after all others have ended, and returns the lease's TTL.
	finish() (time.Duration, error)
}

// attempt is a renewal that the keeper has begun.
type attempt struct {
	renewal
	sent Stamp
	err  error // of send
}

// Keeper renews one lease until its deadline passes or the service reports that
// the lease is gone. It does no networking itself.
type Keeper struct {
	deadline *Deadline
	ttl      time.Duration
	log      *slog.Logger
	errs     fault.Builder
	prepare  func() renewal
	failures call.Backoff
	// hurry triggers a renewal now, when it is doubtful that the lease exists.
	hurry chan struct{}
	// renewed is closed after the first renewal.
	renewed chan struct{}
	// created is when its client was, and the origin of the times at which that sends renewals.
	created time.Time
}

func newKeeper(d *Deadline, ttl time.Duration, log *slog.Logger, errs fault.Builder, prepare func() renewal) *Keeper {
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

// run renews the lease a third of the TTL after it sent the last successful renewal. It ends with ctx,
// the deadline's context.
func (k *Keeper) run(ctx context.Context) {
	timer := time.NewTimer(k.untilRenewal(0))
	defer timer.Stop()
	for first := true; ; {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-k.hurry:
		}
		a := k.renew(ctx)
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
			timer.Reset(k.untilRenewal(time.Since(a.sent.monotonic))) // the timer's own clock; see suspendWatch
		case ctx.Err() != nil, k.endIfGone(err):
			return
		default:
			timer.Reset(k.failed(err))
		}
	}
}

// renew makes attempts until one succeeds, and returns it, or nil if the session has ended. The next
// attempt follows quickly after a failure, and after a fifth of the TTL without a response. The earlier
// one then remains open, because the cluster may be slow rather than the node silent.
func (k *Keeper) renew(ctx context.Context) *attempt {
	var open sync.WaitGroup
	defer open.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended, next := make(chan *attempt), time.NewTimer(0)
	defer next.Stop()
	var awaited *attempt // the latest one, until it ends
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
			if awaited != nil {
				k.log.Warn("session: a renewal has no response yet", "left", k.deadline.Left())
				awaited.overdue()
			}
			a := &attempt{sent: k.deadline.Now()} // before the grants are listed
			a.renewal, awaited = k.prepare(), a
			open.Go(func() {
				a.err = a.send(ctx)
				select {
				case ended <- a:
				case <-ctx.Done():
				}
			})
			next.Reset(max(k.ttl/5, 20*time.Millisecond))
		case a := <-ended:
			if a.err == nil {
				return a
			}
			if ctx.Err() != nil || k.endIfGone(a.err) {
				return nil
			}
			if delay := k.failed(a.err); a == awaited {
				awaited = nil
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

// untilRenewal returns the time to the next renewal, if the last one was sent so long ago. It is randomized to
// spread the renewals of sessions that began together, and rounded down to one of 300 times in each TTL, so that
// those of one client share writes and log entries.
func (k *Keeper) untilRenewal(elapsed time.Duration) time.Duration {
	third, step := k.ttl/3, max(k.ttl/300, 1)
	wait := third - rand.N(9*step) - elapsed // with the rounding, up to a tenth less
	return wait - max(time.Now().Add(wait).Sub(k.created)%step, 0)
}

// sessionRenewal is one attempt to renew a session's lease and confirm its grants.
type sessionRenewal struct {
	session  *Session
	at       *call.Node
	asked    []OpenGrant
	response *conclavev1.RenewLeaseResponse
	// reconnect replaces the connections to the node.
	reconnect func()
}

func (s *Session) newRenewal() renewal {
	s.renewals.begin()
	at := s.client.Endpoints.Pick()
	return &sessionRenewal{session: s, at: at, asked: s.Grants.Snapshot(), reconnect: at.Reconnector()}
}

// send has hold-until as its deadline. A node without a leader would otherwise keep the request, and
// later renew the lease of a session that has been given up.
func (r *sessionRenewal) send(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, r.session.Deadline.Left())
	defer cancel()
	check := checkOf(r.asked[:min(len(r.asked), maxChecked)])
	wasBroken := r.session.Deadline.watchOutages()
	r.response, err = r.session.client.RenewOnce(ctx, r.at, r.session.id, check)
	if r.response.GetDisconnected() { // rule 8 of presence streams
		if !wasBroken() {
			r.session.Deadline.Stop(r.session.client.Errors.Of(r.session.lostByDisconnect("the nodes saw both presence streams close")))
		}
		return r.session.client.Errors.New(fault.Unavailable, "the session is disconnected")
	}
	return err
}

func (r *sessionRenewal) overdue() {
	r.reconnect()
	r.session.client.Endpoints.FailOver(r.at)
}

// finish ends the session if another cluster has responded. That one may have its lease, and yet have
// given what it holds to others: it was made from an older state.
func (r *sessionRenewal) finish() (time.Duration, error) {
	s, renewed := r.session, r.response
	s.renewals.acknowledged(renewed.GetRevision())
	if s.cluster == 0 {
		s.cluster = renewed.GetClusterId()
	}
	if renewed.GetClusterId() != 0 && renewed.GetClusterId() != s.cluster {
		return 0, s.clusterReplaced()
	}
	return renewed.GetTtl().AsDuration(), s.confirmRenewal(r.asked, renewed.GetChecked())
}

// clusterReplaced records that another cluster has responded, and returns the error that ends the session.
func (s *Session) clusterReplaced() error {
	s.MarkLapsed()
	return s.client.Errors.New(fault.LeaseNotFound, "the cluster in which the session was opened has been replaced by another one")
}
