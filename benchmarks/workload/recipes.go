package workload

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// RecipeCallers is the number of callers of each recipe.
	RecipeCallers = 32
	// writeEvery is how many times a caller locks until it writes.
	writeEvery = 8
)

// recipes are those that etcd has as programs in its client.
func recipes() []Workload {
	return []Workload{{
		Name: "rwlock-32", Title: "One read-write lock, 32 callers, 1 of 8 writes",
		Nodes: 1, Figures: []Figure{Rate}, Run: readWriteLock,
	}, {
		Name: "barrier-32", Title: "Double barrier: 32 callers enter and leave together",
		Nodes: 1, Figures: []Figure{Rate}, Run: barrier,
	}, {
		Name: "counter-32", Title: "One counter, 32 callers",
		Nodes: 1, Figures: []Figure{Rate},
		Run: func(ctx context.Context, b *Bench) error {
			return b.loop(ctx, RecipeCallers, func(caller int) (operation, error) {
				return func() error { return b.Client(caller).Count(ctx, "count") }, nil
			})
		},
	}}
}

func readWriteLock(ctx context.Context, b *Bench) error {
	sessions, stop, err := b.sessions(ctx, RecipeCallers)
	if err != nil {
		return err
	}
	defer stop()
	return b.loop(ctx, RecipeCallers, func(caller int) (operation, error) {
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
	sessions, stop, err := b.sessions(ctx, RecipeCallers)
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
		recorder := b.Recorder()
		all.Go(func() {
			for round := int64(0); ; round++ {
				if caller == 0 && b.Over() {
					last.Store(round)
				}
				began := time.Now()
				if err := s.Meet(ctx, fmt.Sprint("meeting/", round), RecipeCallers); err != nil {
					b.Fail(err)
					return
				}
				recorder.Done(time.Since(began))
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
