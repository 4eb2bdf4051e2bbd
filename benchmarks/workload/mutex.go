package workload

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclavehq/conclave/benchmarks/system"
)

var errTwoHolders = errors.New("two callers hold the same thing")

// mutexes: everybody wants one, or everybody has one of their own.
func mutexes() []Workload {
	var all []Workload
	for _, callers := range []int{32, 256} {
		all = append(all, Workload{
			Name: fmt.Sprintf("mutex-%d", callers), Title: fmt.Sprintf("Handoffs of one mutex, %d callers", callers),
			Nodes: 1, Figures: []Figure{Rate},
			Run: func(ctx context.Context, b *Bench) error {
				return b.handOver(ctx, callers, func(ctx context.Context, s system.Session) (system.Release, error) {
					return s.Lock(ctx, "contended")
				})
			},
		})
	}
	for _, callers := range []int{1, 256} {
		all = append(all, Workload{
			Name: fmt.Sprintf("lock-%d", callers), Title: "Uncontended lock and unlock, " + many(callers, "caller"),
			Nodes: 1, Figures: closedLoop(callers),
			Run: func(ctx context.Context, b *Bench) error { return ownLocks(ctx, b, callers) },
		})
	}
	return all
}

// oneLock counts what mutex-32 does as a caller sees it: a lock and an unlock.
func oneLock() Workload {
	return Workload{
		Name: "lock-32", Title: "Lock and unlock one mutex, 32 callers", Nodes: 1, Figures: []Figure{Rate},
		Run: func(ctx context.Context, b *Bench) error {
			return locks(ctx, b, RecipeCallers, func(int) string { return "one" })
		},
	}
}

func ownLocks(ctx context.Context, b *Bench, callers int) error {
	return locks(ctx, b, callers, func(caller int) string { return fmt.Sprintf("own/%d", caller) })
}

func locks(ctx context.Context, b *Bench, callers int, nameOf func(caller int) string) error {
	sessions, stop, err := b.sessions(ctx, callers)
	if err != nil {
		return err
	}
	defer stop()
	return b.loop(ctx, callers, func(caller int) (operation, error) {
		s, name := sessions[caller], nameOf(caller)
		return func() error {
			unlock, err := s.Lock(ctx, name)
			if err != nil {
				return err
			}
			return unlock(ctx)
		}, nil
	})
}
