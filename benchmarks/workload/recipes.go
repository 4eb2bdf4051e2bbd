package workload

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	recipeCallers = 32
	// writeEvery is how many times a caller locks until it writes.
	writeEvery = 8
)

// recipes are those that etcd has as programs in its client.
func recipes() []Workload {
	return []Workload{{
		Name: "rwlock-32", Title: "one read-write lock, 32 callers, 1 of 8 writes", Counted: "lock and unlock",
		Callers: recipeCallers, Nodes: 1, Goals: []Goal{ratioOf(Rate, 5)}, Run: readWriteLock,
	}, {
		Name: "barrier-32", Title: "double barrier: 32 callers enter and leave together", Counted: "enter and leave",
		Callers: recipeCallers, Nodes: 1, Goals: []Goal{ratioOf(Rate, 5)}, Run: barrier,
	}, {
		Name: "counter-32", Title: "one counter, 32 callers", Counted: "add",
		Callers: recipeCallers, Nodes: 1, Goals: []Goal{ratioOf(Rate, 5)},
		Note: "etcd's client reads the number and writes it back, and retries on a conflict.",
		Run: func(ctx context.Context, b *Bench) error {
			return b.loop(ctx, recipeCallers, func(caller int) (operation, error) {
				return func() error { return b.Client(caller).Count(ctx, "count") }, nil
			})
		},
	}}
}

func readWriteLock(ctx context.Context, b *Bench) error {
	sessions, stop, err := b.sessions(ctx, recipeCallers)
	if err != nil {
		return err
	}
	defer stop()
	return b.loop(ctx, recipeCallers, func(caller int) (operation, error) {
		turn := caller
		return func() error {
			turn++
			unlock, err := sessions[caller].Share(ctx, "shared", turn%writeEvery == 0)
			if err != nil {
				return err
			}
			return unlock(ctx)
		}, nil
	})
}

// barrier has all callers meet again and again, each time at a new barrier, because those of
// etcd cannot be used twice at once. The first caller says which time is the last one.
func barrier(ctx context.Context, b *Bench) error {
	sessions, stop, err := b.sessions(ctx, recipeCallers)
	if err != nil {
		return err
	}
	defer stop()
	var (
		all  sync.WaitGroup
		last atomic.Int64
	)
	last.Store(-1)
	b.Start(ctx)
	for caller, s := range sessions {
		lane := b.Lane()
		all.Go(func() {
			for round := int64(0); ; round++ {
				if caller == 0 && b.Over() {
					last.Store(round)
				}
				began := time.Now()
				if err := s.Meet(ctx, fmt.Sprint("meeting/", round), recipeCallers); err != nil {
					b.Fail(err)
					return
				}
				lane.Done(time.Since(began))
				if last.Load() == round {
					return
				}
			}
		})
	}
	all.Wait()
	<-b.Done()
	return nil
}
