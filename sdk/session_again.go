package conclave

import (
	"cmp"
	"context"

	"github.com/conclavehq/conclave/internal/pause"
)

// WithSession runs fn with a session, and closes it when fn returns. If the session was lost by then,
// fn runs again with a new one. Use it for the main loop of a process, which must register, campaign
// or claim jobs again after a loss. The context passed to fn is ctx, also canceled when the session
// ends.
//
// A new run repeats work that fn had completed, even a Mutex.Do that returned nil. Use NewSession for
// work that must not be repeated.
//
// WithSession returns the result of fn, or the error of ctx. While the cluster is unavailable, it
// keeps trying to open a session.
func (c *Client) WithSession(ctx context.Context, fn func(ctx context.Context, s *Session) error, opts ...SessionOption) error {
	var failures backoff
	for {
		s, err := c.NewSession(ctx, opts...)
		if err == nil {
			failures.reset()
			var lost bool
			if lost, err = s.run(ctx, fn); !lost {
				return err
			}
			c.log.Warn("the session was lost; opening another one", "session", s.id, "error", s.err())
		} else if !fromWire(err).retryable() {
			return err
		}
		if !pause.For(ctx, failures.next(0)) {
			return cmp.Or(err, context.Cause(ctx))
		}
	}
}

// run calls fn within the session. lost reports whether the session was lost before fn returned:
// what fn then did may not count, even if it returned nil.
func (s *Session) run(ctx context.Context, fn func(ctx context.Context, s *Session) error) (lost bool, err error) {
	both, stop := within(ctx, s.ctx)
	defer func() {
		stop()
		_ = s.Close(context.WithoutCancel(ctx)) // on failure the service frees everything after the TTL
	}()
	err = fn(both, s)
	return ctx.Err() == nil && isReason(s.err(), reasonSessionLost, reasonSessionExpired), err
}
