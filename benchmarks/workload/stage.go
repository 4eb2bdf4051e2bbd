package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	conclave "github.com/conclavehq/conclave/sdk"
)

// scenario builds a state of size n in Conclave, and returns the operation to measure on it.
type scenario func(s *stage, n int) (operation, error)

// stage is what a scenario works with: an SDK client, and goroutines that run until the end.
type stage struct {
	*conclave.Client
	bench *Bench
	// ctx ends with the scenario, or when a background call fails.
	ctx     context.Context
	fail    context.CancelCauseFunc
	running sync.WaitGroup
}

// withStage runs fn, and then ends what it has started.
func withStage(ctx context.Context, b *Bench, fn func(*stage) error) error {
	client, err := conclave.Dial(ctx, b.Cluster.Endpoints())
	if err != nil {
		return err
	}
	defer client.Close()
	s := &stage{Client: client, bench: b}
	s.ctx, s.fail = context.WithCancelCause(ctx)
	defer s.running.Wait()
	defer s.fail(nil)
	return errors.Join(fn(s), context.Cause(s.ctx))
}

// background starts a call that may block until the scenario ends.
func (s *stage) background(call func() error) {
	s.running.Go(func() {
		if err := call(); err != nil {
			s.fail(err)
		}
	})
}

// session returns a session that needs no renewal during a scenario.
func (s *stage) session() (*conclave.Session, error) {
	return s.NewSession(s.ctx, conclave.WithTTL(time.Hour))
}

// sessions returns n sessions.
func (s *stage) sessions(n int) ([]*conclave.Session, error) {
	all := make([]*conclave.Session, n)
	return all, parallel(s.ctx, n, func(_ context.Context, i int) (err error) {
		all[i], err = s.session()
		return err
	})
}

// until polls a condition.
func (s *stage) until(met func() (bool, error)) error {
	for {
		if ok, err := met(); ok || err != nil {
			return err
		}
		select {
		case <-time.After(time.Millisecond):
		case <-s.ctx.Done():
			return s.ctx.Err()
		}
	}
}

// parallel calls do for 0 to n-1 from 64 callers, and stops at the first error.
func parallel(ctx context.Context, n int, do func(ctx context.Context, i int) error) error {
	return inParallel(ctx, 64, n, do)
}

func inParallel(ctx context.Context, callers, n int, do func(ctx context.Context, i int) error) error {
	var next atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	for range callers {
		group.Go(func() error {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if err := do(ctx, i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// valueOf returns a value of the given size.
func valueOf(size int) string {
	at := rand.IntN(len(text) - size)
	return text[at : at+size]
}
