package api

import (
	"context"
	"time"
)

// callTimeout is the timeout of calls whose context has no deadline.
const callTimeout = 10 * time.Second

// WithDefaultTimeout adds a timeout of ten seconds to a context without a deadline.
func WithDefaultTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, callTimeout)
}
