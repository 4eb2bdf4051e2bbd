package conclave

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/fencing"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

const releaseFailed = "conclave: a release failed; it is retried, or the session expires"

// errStopping is the cause of a context whose grace period is over; see FinishWithin.
var errStopping = &Error{Reason: fault.Released, Message: "the worker is stopping, and its grace period is over"}

// tenure is the common part of Hold and Term.
type tenure struct {
	fenced
	session *Session
	grant   *grant.Grant
	kind    string // for the observer
}

// fenced describes a tenure to package sqlfence. The alias keeps the embedded field unexported.
type fenced = fencing.Source

// keeping returns the tenure of a hold or term, which keeps a shared session open until its release.
func (s *Session) keeping(of *grant.Grant) tenure {
	of.Settled = s.use()
	return s.tenure(of)
}

func (s *Session) tenure(of *grant.Grant) tenure {
	return tenure{fenced: fencing.NewSource(of, nil), session: s, grant: of}
}

// Context is done when the hold or term is released, lost or broken, or its
// session ends; context.Cause returns the reason. It ends before another session
// can get the grant, unless an administrator broke it: then within one renewal
// interval if the service is reachable, and within the TTL in any case.
func (t *tenure) Context() context.Context { return t.grant.Ctx }

// Held reports whether the grant is current as far as this process knows; it
// sends nothing.
func (t *tenure) Held() bool { return t.grant.Ctx.Err() == nil }

// Remaining returns how long the grant lasts if no further renewal of its session is acknowledged.
func (t *tenure) Remaining() time.Duration {
	if !t.Held() {
		return 0
	}
	return t.session.Remaining()
}

// runUnder calls fn with a context that also ends with the tenures, and leave afterwards. It returns the
// error for the application, and the loss that is part of it, if any.
func runUnder(ctx context.Context, fn, leave func(context.Context) error, all ...*tenure) (err, loss error) {
	s := all[0].session
	both, observed := all[0].observeBlock(ctx)
	failure := errUnfinished
	for _, t := range all {
		var stop func()
		both, stop = t.grant.DeriveContext(both)
		defer stop()
	}
	var skipped error
	defer func() { // also after a panic
		for _, t := range all {
			loss = cmp.Or(loss, t.grant.Outlasted())
		}
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), grant.ReleaseTimeout)
		defer cancel()
		switch left := leave(bounded); {
		case fault.IsLoss(left), errors.Is(left, ErrClosed):
			loss = cmp.Or(loss, left)
		case left != nil:
			s.client.calls.Warnings.Warn(releaseFailed, "session", s.id, "error", left)
		}
		observed(failure, loss)
		if err = blockError(err, loss); skipped != nil {
			err = notStarted(skipped)
		}
	}()
	skipped = grant.Under(func() { err = fn(both) }, each(all, func(t *tenure) *grant.Block { return t.grant.NewBlock() })...)
	failure = cmp.Or(err, skipped)
	return err, nil
}

// GraceOption is an option of Work, Lead and Mutex.
type GraceOption interface {
	WorkOption
	CampaignOption
	MutexOption
}

// FinishWithin sets a grace period for shutdown. Handlers, and the functions of Lead and Mutex.Do, can
// continue for up to d after the context given to Work, Lead or Do has ended. No new work starts, and
// a loss, also that of an enclosing block, cancels them immediately. A function that loops until shutdown should check the context
// given to Lead or Do. The default is 20 s for Work, and 0 for the others.
func FinishWithin(d time.Duration) GraceOption { return graceOption(d) }

type graceOption time.Duration

func (d graceOption) applyWork(cfg *workConfig)   { cfg.grace = time.Duration(d) }
func (d graceOption) applyCampaign(cfg *campaign) { cfg.grace = time.Duration(d) }
func (d graceOption) applyMutex(m *Mutex)         { m.grace = time.Duration(d) }
