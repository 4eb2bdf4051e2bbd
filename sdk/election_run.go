package conclave

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// steadyTerm is how long a campaign and its term must last for the next campaign to start without backoff.
const steadyTerm = 5 * time.Second

// RunOption configures Election.Run: those of a session and of a campaign. Options: FinishWithin, WithGrace,
// WithIdentity, WithLabels, WithLeaseID, WithPriority, WithPurpose, WithReleaseOnDisconnect, WithTTL and WithWait.
type RunOption interface {
	runOption()
}

func (sessionOptionFunc) runOption() {}
func (purposeOption) runOption()     {}
func (waitOption) runOption()        {}
func (priorityOption) runOption()    {}
func (graceOption) runOption()       {}

// Run calls fn whenever this process leads the election. It campaigns again after a handover, a loss or an
// outage, and opens the sessions for that. The context passed to fn is ctx, also canceled when the term ends;
// fn must return then.
//
// If fn returns or panics while it still leads, Run resigns and does the same. When ctx ends, Run
// waits for fn, resigns and returns nil. It also ends with a non-retryable error, such as
// ErrPermissionDenied.
func (e *Election) Run(ctx context.Context, value string, fn func(ctx context.Context, t *Term) error, opts ...RunOption) error {
	var (
		session   []SessionOption
		campaigns []CampaignOption
	)
	for _, opt := range opts {
		if o, ok := opt.(SessionOption); ok {
			session = append(session, o)
		}
		if o, ok := opt.(CampaignOption); ok {
			campaigns = append(campaigns, o)
		}
	}
	cfg := newCampaign(campaigns)
	return e.repeat(ctx, func() (again bool, err error) {
		s, err := e.client.NewSession(ctx, session...)
		if err != nil {
			return isTransient(err), err
		}
		defer func() { _ = s.Close(context.WithoutCancel(ctx)) }() // it expires otherwise
		return s.Election(e.name).serve(ctx, value, fn, cfg)
	})
}

// Run is Election.Run within this session. It also ends when the session does, and returns why.
func (c *Candidacy) Run(ctx context.Context, value string, fn func(ctx context.Context, t *Term) error, opts ...CampaignOption) error {
	cfg := newCampaign(opts)
	err := c.repeat(ctx, func() (again bool, err error) {
		again, err = c.serve(ctx, value, fn, cfg)
		return again && c.session.lease.Err() == nil, err
	})
	if lost := c.session.lease.Err(); err == nil && ctx.Err() != nil && errors.Is(lost, ErrSessionLost) { // ctx derives from the session
		return withOp(lost, "campaign for election %q", c.name)
	}
	return err
}

// serve campaigns for one term, and reports whether to campaign again.
func (c *Candidacy) serve(ctx context.Context, value string, fn func(ctx context.Context, t *Term) error, cfg campaign) (again bool, err error) {
	err, loss := c.lead(ctx, value, fn, cfg)
	return fault.IsLoss(loss) || errors.Is(err, ErrNotStarted) && isTransient(err), err
}

// repeat calls once until that says to stop, or ctx ends.
func (e *Election) repeat(ctx context.Context, once func() (again bool, err error)) error {
	for failures := (call.Backoff{}); ; {
		began := time.Now()
		again, err := once()
		stopped := ctx.Err() != nil
		switch {
		case stopped && (again || errors.Is(err, ErrNotStarted) || errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx)) ||
			errors.Is(err, context.Canceled) || errors.Is(err, errStopping)):
			return nil
		case !again:
			return err
		}
		e.client.calls.Warnings.Warn("conclave: campaigning again", "election", e.name, "error", err)
		if time.Since(began) > steadyTerm {
			failures.Reset()
		}
		if !pause.For(ctx, failures.Next(0)) {
			return nil
		}
	}
}

// isTransient reports whether a loop should pause and continue after an error.
func isTransient(err error) bool {
	e, ok := fault.As(err)
	return ok && (e.Retryable() || errors.Is(e.Err(), ErrLost) ||
		e.Has(fault.LeaseNotFound, fault.WaitCanceled, fault.NoSpace, fault.QuotaExceeded, "TOO_MANY"))
}
