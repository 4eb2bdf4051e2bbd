package conclave

import (
	"context"
	"errors"
	"sync"
	"time"
)

// leavePatience limits how long a release may take if the caller's context is
// already done.
const leavePatience = 5 * time.Second

// tenure is the common part of Hold and Term.
type tenure struct {
	session *Session
	grant   *grant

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

// run calls fn with a context that also ends with the tenure, and leave
// afterwards.
func (t *tenure) run(ctx context.Context, fn func(context.Context) error, leave func(context.Context) error) (err error) {
	both, stop := t.deriveContext(ctx)
	defer stop()
	defer func() {
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), leavePatience)
		defer cancel()
		switch left := leave(bounded); {
		case left == nil, errors.Is(err, left):
		case errors.Is(err, ErrLost) && errors.Is(left, ErrLost):
		default:
			err = errors.Join(err, left)
		}
	}()
	return fn(both)
}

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
	t.once.Do(func() {
		if t.grant.err() != nil {
			err = t.lost()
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

// lost returns why the grant ended, or nil if it has not, or the program closed its session.
func (t *tenure) lost() error {
	if lost := t.grant.err(); !errors.Is(lost, ErrSessionClosed) {
		return lost
	}
	return nil
}

// leave releases what has ended in this process.
func (s *Session) leave(ctx context.Context, leave func(ctx context.Context, id *requestID) error, lines ...lineKey) error {
	id := s.client.quickIDs.begin()
	err := leave(ctx, id)
	if err == nil || ctx.Err() == nil {
		id.end()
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

// releaseInBackground starts a release, unless the session has ended. Later requests for its wait queues
// wait for it, because they would find the session's own grant.
func (s *Session) releaseInBackground(release func() error, lines ...lineKey) (started bool) {
	unblock := s.lines.block(lines...)
	started = s.start(func() {
		defer unblock()
		s.undone(lines[0].name, release())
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
