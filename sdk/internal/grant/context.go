package grant

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// liveContext calls checkDeadline before it reports its error, which cancels the inner
// context if its time has passed. Derived contexts cost no goroutine, because
// Done and Value are those of the inner context.
type liveContext struct {
	context.Context
	checkDeadline func()
}

// Live returns ctx with an Err method that first calls checkDeadline, which cancels ctx if its time
// has passed.
func Live(ctx context.Context, checkDeadline func()) context.Context {
	return &liveContext{ctx, checkDeadline}
}

// Err implements context.Context.
func (c *liveContext) Err() error {
	c.checkDeadline()
	return c.Context.Err()
}

// DeriveContext returns a copy of ctx that is also canceled when the grant ends.
func (g *Grant) DeriveContext(ctx context.Context) (both context.Context, stop func()) {
	return Within(ctx, g.Ctx)
}

// Within returns a copy of ctx that is also canceled when life ends.
func Within(ctx, life context.Context) (both context.Context, stop func()) {
	inner, cancel := context.WithCancelCause(ctx)
	end := func() { cancel(context.Cause(life)) }
	leave := context.AfterFunc(life, end)
	checkDeadline := func() {
		_ = ctx.Err() // that of an enclosing block reads the clock, too
		if life.Err() != nil {
			end()
		}
	}
	return &liveContext{inner, checkDeadline}, func() {
		leave()
		cancel(nil)
	}
}

// Outliving returns a copy of ctx that survives the release of a grant for up to
// ReleaseTimeout: callers may use the context of a hold to release that hold.
func Outliving(ctx context.Context) (_ context.Context, stop func()) {
	outliving, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	leave := context.AfterFunc(ctx, func() {
		cause := context.Cause(ctx)
		if !errors.Is(cause, fault.ErrReleased) {
			cancel(cause)
			return
		}
		time.AfterFunc(ReleaseTimeout, func() { cancel(cause) })
	})
	return outliving, func() {
		leave()
		cancel(nil)
	}
}

// UnderLostGrant reports whether ctx has ended because an enclosing block has lost its grant.
func UnderLostGrant(ctx context.Context) bool {
	return ctx.Err() != nil && errors.Is(context.Cause(ctx), fault.ErrLost)
}

// WithGrace is Outlast for the context of a block, which gets no grace period after the loss of an enclosing one.
func WithGrace(ctx context.Context, grace time.Duration, cause error) (life context.Context, stop func()) {
	if grace <= 0 {
		return ctx, func() {}
	}
	lasting, stopLasting := Outlast(ctx, grace, cause)
	life, end := context.WithCancelCause(lasting)
	endIfLost := func() {
		if UnderLostGrant(ctx) {
			end(context.Cause(ctx))
		}
	}
	leave := context.AfterFunc(ctx, endIfLost)
	return Live(life, endIfLost), func() {
		leave()
		stopLasting()
		end(nil)
	}
}

// Outlast returns a copy of ctx that ends grace later, with a cause. The caller must call stop.
func Outlast(ctx context.Context, grace time.Duration, cause error) (life context.Context, stop func()) {
	if grace <= 0 {
		return ctx, func() {}
	}
	life, end := context.WithCancelCause(context.WithoutCancel(ctx))
	over := make(chan struct{})
	leave := context.AfterFunc(ctx, func() {
		timer := time.NewTimer(grace)
		defer timer.Stop()
		select {
		case <-timer.C:
			end(cause)
		case <-over:
		}
	})
	return life, func() {
		leave()
		close(over)
		end(nil)
	}
}
