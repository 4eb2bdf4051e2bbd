package workload

import (
	"context"
	"fmt"
)

// readSpace is how many keys are there to be read.
const readSpace = 10_000

// gets read random keys linearizably.
func gets() []Workload {
	var all []Workload
	for _, callers := range []int{1, 256} {
		all = append(all, Workload{
			Name: fmt.Sprintf("get-%d", callers), Title: "Get, " + many(callers, "caller"),
			Nodes: 1, Figures: closedLoop(callers),
			Run: func(ctx context.Context, b *Bench) error {
				if err := load(ctx, b, 0, readSpace); err != nil {
					return err
				}
				return get(ctx, b, callers, readSpace)
			},
		})
	}
	return all
}

func get(ctx context.Context, b *Bench, callers, keys int) error {
	return b.loop(ctx, callers, func(caller int) (operation, error) {
		client, in := b.Client(caller), newInput(caller)
		return func() error { return read(ctx, client, in.key(keys)) }, nil
	})
}
