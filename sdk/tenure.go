package conclave

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// leavePatience limits how long a release may take if the caller's context is
// already done.
const leavePatience = 5 * time.Second

const releaseFailed = "conclave: a release failed; it is retried, or the session expires"

// tenure is the common part of Hold and Term.
type tenure struct {
	session *Session
	grant   *grant
	kind    string // for the observer

	once *sync.Once // guards the release
}

func (s *Session) tenure(of *grant) tenure {
	return tenure{session: s, grant: of, once: &sync.Once{}}
}

// Context is done when the hold or term is released, lost or broken, or its
// session ends; context.Cause returns the reason. It ends before another session
// can get the grant, unless an administrator broke it: then within one renewal
// interval if the service is reachable, and within the TTL in any case.
func (t *tenure) Context() context.Context { return t.grant.ctx }

// Held reports whether the grant is current as far as this process knows; it
// sends nothing.
func (t *tenure) Held() bool { return t.grant.ctx.Err() == nil }

// watchUntilReleased applies WithExitOnLoss to a hold or term that the application releases itself.
func (t *tenure) watchUntilReleased() {
	if t.session.client.exitOnLoss {
		b := t.block()
		b.implicit = true
		b.begin()
	}
}

// settle calls release, unless that was done before. The code under the grant counts as ended, also after a loss.
func (t *tenure) settle(release func()) {
	t.grant.block.Load().finish()
	t.once.Do(release)
}

// runUnder calls fn with a context that also ends with the tenures, and leave afterwards. It returns the
// error for the application, and the loss that is part of it, if any.
func runUnder(ctx context.Context, fn, leave func(context.Context) error, all ...*tenure) (err, loss error) {
	s := all[0].session
	both, observed := all[0].observeBlock(ctx)
	failure := errUnfinished
	for _, t := range all {
		var stop func()
		both, stop = t.deriveContext(both)
		defer stop()
	}
	var skipped error
	defer func() { // also after a panic
		for _, t := range all {
			loss = cmp.Or(loss, t.outlasted())
		}
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), leavePatience)
		defer cancel()
		switch left := leave(bounded); {
		case fault.IsLoss(left), errors.Is(left, ErrClosed):
			loss = cmp.Or(loss, left)
		case left != nil:
			s.client.warnings.Warn(releaseFailed, "session", s.id, "error", left)
		}
		observed(failure, loss)
		if err = blockError(err, loss); skipped != nil {
			err = notStarted(skipped)
		}
	}()
	skipped = under(func() { err = fn(both) }, each(all, (*tenure).block)...)
	failure = cmp.Or(err, skipped)
	return err, nil
}

// outlasted returns a loss if the grant was held until a close, and hold-until has passed since.
func (t *tenure) outlasted() error {
	closed := t.grant.err()
	if !fault.Is(closed, fault.SessionClosed, fault.Closed) || !t.session.deadline.lapsed() {
		return nil
	}
	return &Error{Reason: fault.SessionExpired, Message: "the session expired before the function returned", cause: closed}
}

// lostUnderCode returns the loss of a grant whose function has just returned, or nil.
func (t *tenure) lostUnderCode() error { return cmp.Or(t.outlasted(), t.lost()) }

// deriveContext returns a copy of ctx that is also canceled when the tenure ends.
func (t *tenure) deriveContext(ctx context.Context) (both context.Context, stop func()) {
	return within(ctx, t.grant.ctx)
}

// within returns a copy of ctx that is also canceled when life ends.
func within(ctx, life context.Context) (both context.Context, stop func()) {
	inner, cancel := context.WithCancelCause(ctx)
	end := func() { cancel(context.Cause(life)) }
	leave := context.AfterFunc(life, end)
	ask := func() {
		_ = ctx.Err() // that of an enclosing block reads the clock, too
		if life.Err() != nil {
			end()
		}
	}
	return &liveContext{inner, ask}, func() {
		leave()
		cancel(nil)
	}
}

// finish releases the grant, once. It cancels the grant's context first. If the
// outcome of leave is unknown, leave is called again with the same request ID.
func (t *tenure) finish(ctx context.Context, leave func(ctx context.Context, id *requestID) error) (err error) {
	t.settle(func() {
		if t.grant.err() != nil {
			err = t.lost()
			t.releaseLost(leave)
			return
		}
		ctx, stop := outliving(ctx)
		defer stop()
		t.session.grants.remove(t.grant, ErrReleased)
		key := t.session.grants.keyOf(t.grant)
		err = t.session.leave(ctx, leave, lineKey{kind: key.kind, name: key.name})
	})
	return err
}

// releaseLost sends the release of a hold or term that the service has ended, once and in the background.
// After a break or a handover, that lets the successor start. No code may run under the grant any more.
func (t *tenure) releaseLost(leave func(ctx context.Context, id *requestID) error) {
	s := t.session
	if !errors.Is(t.grant.err(), ErrLost) || s.grants.keyOf(t.grant).kind == conclavev1.Lost_KIND_BARRIER || t.grant.discarded.Swap(true) {
		return
	}
	s.start(func() {
		ctx, cancel := context.WithTimeout(s.ctx, s.ttl)
		defer cancel()
		id := s.client.quickIDs.begin()
		defer id.end()
		_ = leave(ctx, id) // the successor starts after a TTL in any case
	})
}

// lost returns why the grant ended, or nil if it has not, or the program closed its session.
func (t *tenure) lost() error {
	if lost := t.grant.err(); !errors.Is(lost, ErrSessionClosed) {
		return lost
	}
	return nil
}

// leave releases what has ended in this process. If that fails, the session does not keep it: the release
// continues in the background, or the session is given up.
func (s *Session) leave(ctx context.Context, leave func(ctx context.Context, id *requestID) error, lines ...lineKey) error {
	id := s.client.quickIDs.begin()
	err := leave(ctx, id)
	if err == nil || ctx.Err() == nil {
		id.end()
		s.released(lines[0].name, err)
		return err
	}
	// Do not keep the next in line waiting for the TTL.
	again := func() error {
		defer id.end()
		return leave(s.ctx, id)
	}
	if !s.releaseInBackground(again, lines...) {
		id.end()
	}
	return err
}

// released gives the session up unless the result of a release shows that the grant has ended.
func (s *Session) released(name string, err error) {
	if _, ended := errors.AsType[endedAnyway](err); err != nil && !ended && !fault.IsLoss(err) {
		s.giveUp(fmt.Sprintf("releasing %q failed: %v", name, err))
	}
}

// endedAnyway is the error of a release that has ended the grant.
type endedAnyway struct{ error }

func (e endedAnyway) Unwrap() error { return e.error }

// releaseInBackground starts a release, unless the session has ended. Later requests for its wait queues
// wait for it, because they would find the session's own grant.
func (s *Session) releaseInBackground(release func() error, lines ...lineKey) (started bool) {
	unblock := s.lines.block(lines...)
	started = s.start(func() {
		defer unblock()
		s.released(lines[0].name, release())
	})
	if !started {
		unblock()
	}
	return started
}

// outliving returns a copy of ctx that survives the release of a grant for up to
// leavePatience: callers may use the context of a hold to release that hold.
func outliving(ctx context.Context) (_ context.Context, stop func()) {
	outliving, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	leave := context.AfterFunc(ctx, func() {
		cause := context.Cause(ctx)
		if !errors.Is(cause, ErrReleased) {
			cancel(cause)
			return
		}
		time.AfterFunc(leavePatience, func() { cancel(cause) })
	})
	return outliving, func() {
		leave()
		cancel(nil)
	}
}

// GraceOption is an option of Work, Lead and Session.Mutex.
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

// underLostGrant reports whether ctx has ended because an enclosing block has lost its grant.
func underLostGrant(ctx context.Context) bool {
	return ctx.Err() != nil && errors.Is(context.Cause(ctx), ErrLost)
}

// withGrace is outlast for the context of a block, which gets no grace period after the loss of an enclosing one.
func withGrace(ctx context.Context, grace time.Duration) (life context.Context, stop func()) {
	if grace <= 0 {
		return ctx, func() {}
	}
	lasting, stopLasting := outlast(ctx, grace)
	life, end := context.WithCancelCause(lasting)
	ask := func() {
		if underLostGrant(ctx) {
			end(context.Cause(ctx))
		}
	}
	leave := context.AfterFunc(ctx, ask)
	return &liveContext{life, ask}, func() {
		leave()
		stopLasting()
		end(nil)
	}
}

// outlast returns a copy of ctx that ends grace later. The caller must call stop.
func outlast(ctx context.Context, grace time.Duration) (life context.Context, stop func()) {
	if grace <= 0 {
		return ctx, func() {}
	}
	life, end := context.WithCancelCause(context.WithoutCancel(ctx))
	over := make(chan struct{})
	leave := context.AfterFunc(ctx, func() {
		patience := time.NewTimer(grace)
		defer patience.Stop()
		select {
		case <-patience.C:
			end(errStopping)
		case <-over:
		}
	})
	return life, func() {
		leave()
		close(over)
		end(nil)
	}
}
