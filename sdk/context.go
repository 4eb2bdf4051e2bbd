package conclave

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// liveContext calls ask before it reports its error: ask cancels the inner
// context if its time has passed. Derived contexts cost no goroutine, because
// Done and Value are those of the inner context.
type liveContext struct {
	context.Context
	ask func()
}

// Err implements context.Context.
func (c *liveContext) Err() error {
	c.ask()
	return c.Context.Err()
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

// outliving returns a copy of ctx that survives the release of a grant for up to
// leavePatience: callers may use the context of a hold to release that hold.
func outliving(ctx context.Context) (_ context.Context, stop func()) {
	outliving, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	leave := context.AfterFunc(ctx, func() {
		cause := context.Cause(ctx)
		if !errors.Is(cause, fault.ErrReleased) {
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

// underLostGrant reports whether ctx has ended because an enclosing block has lost its grant.
func underLostGrant(ctx context.Context) bool {
	return ctx.Err() != nil && errors.Is(context.Cause(ctx), fault.ErrLost)
}
