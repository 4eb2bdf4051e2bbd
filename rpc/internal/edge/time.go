package edge

import (
	"cmp"
	"context"
	"time"

	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/serving"
)

// answerTime is the most time that is reserved for the response.
const answerTime = 500 * time.Millisecond

// inTime returns a context that is done shortly before the request's deadline, so that
// the client still learns that there is no majority, or that its place in line is kept.
func inTime(ctx context.Context) (_ context.Context, done func()) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, LeavingTime(time.Until(deadline)))
}

// LeavingTime returns a caller's timeout less the time that the response needs.
func LeavingTime(d time.Duration) time.Duration { return d - min(d/10, answerTime) }

// Draining reports whether the server drains.
func (e *Edge) Draining() bool { return e.draining.Err() != nil }

// Drains returns a channel that is closed from then on.
func (e *Edge) Drains() <-chan struct{} { return e.draining.Done() }

// Aside returns why the node is aside, or nil if it is not.
func (e *Edge) Aside() error { return e.serving.Aside() }

// UntilDrained returns a context that is also done when the server drains or the node steps aside.
// The caller must call done.
func (e *Edge) UntilDrained(ctx context.Context) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	period := e.serving.Period()
	stop := context.AfterFunc(period, func() { cancel(cmp.Or(serving.Aside(period), apierror.ErrDraining)) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// UntilSlow returns a context that is also done when the node ends its watches because it is slow. The caller must call done.
func (e *Edge) UntilSlow(ctx context.Context) (_ context.Context, done func()) {
	return EndedWith(ctx, e.serving.Turn(), apierror.ErrSlow)
}

// Waiting is UntilDrained for a call that waits, which is counted until done.
func (e *Edge) Waiting(ctx context.Context) (_ context.Context, done func()) {
	ctx, end := e.UntilDrained(ctx)
	e.metrics.waits.Inc()
	return ctx, func() {
		e.metrics.waits.Dec()
		end()
	}
}

// EndedWith returns a context that is also canceled, with cause, when other is done. The
// caller must call done.
func EndedWith(ctx, other context.Context, cause error) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(other, func() { cancel(cause) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}
