package run

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"

	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/faults/spec"
)

// place enables placement if the run has moves, and records how many replicas each data shard must have.
func (r *run) place(ctx context.Context) (err error) {
	if r.spec.Moves == 0 {
		return nil
	}
	if r.placed, err = r.cluster.Place(ctx, spec.Replicas); err != nil {
		return fmt.Errorf("enabling placement: %w", err)
	}
	for _, shard := range r.placed {
		r.history.Add(history.Record{Kind: history.ShardPlaced, Key: fmt.Sprint(shard), Token: spec.Replicas})
	}
	return nil
}

// startMoves keeps moving the replicas of all placed shards. The returned function stops that, and
// counts the completed moves.
func (r *run) startMoves(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var movers sync.WaitGroup
	counts := make([]int, len(r.placed))
	for i, shard := range r.placed {
		movers.Go(func() { counts[i] = r.cluster.KeepMoving(ctx, shard, rand.New(rand.NewPCG(r.spec.Seed, shard))) })
	}
	return func() {
		cancel()
		movers.Wait()
		for i, count := range counts {
			r.moves += count
			_, _ = fmt.Fprintf(r.opt.Log, "%8s  shard %d: %d moves\n", "", r.placed[i], count)
		}
	}
}
