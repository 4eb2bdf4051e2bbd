package grant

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

// Live returns ctx with an Err method that first calls ask, which cancels ctx if its time has passed.
func Live(ctx context.Context, ask func()) context.Context { return &liveContext{ctx, ask} }

// Err implements context.Context.
func (c *liveContext) Err() error {
	c.ask()
	return c.Context.Err()
}

// Within returns a copy of ctx that is also canceled when life ends.
func Within(ctx, life context.Context) (both context.Context, stop func()) {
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
