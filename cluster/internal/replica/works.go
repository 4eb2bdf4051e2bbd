package replica

import (
	"context"
	"errors"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/internal/pause"
)

// Works waits until Raft responds to a ReadIndex request. For a follower any response counts,
// because its leader may be down. A leader has to apply the index, unless it steps down.
func (r *Replica) Works(ctx context.Context) error {
	for {
		answered, current := r.tryReadIndex(ctx)
		if answered && (current || !r.Leads()) {
			return r.machine.QueryAll(ctx, nil, nil) // opens the state
		}
		if !pause.For(ctx, readPause) {
			return ctx.Err()
		}
	}
}

// tryReadIndex reports whether Raft answered a ReadIndex at all, and whether this replica
// has applied the index.
func (r *Replica) tryReadIndex(ctx context.Context) (answered, current bool) {
	state, err := r.host.raft.readIndex(r.shard)
	if err != nil {
		return !errors.Is(err, dragonboat.ErrSystemBusy), false
	}
	select {
	case result := <-state.ResultC():
		state.Release()
		return true, result.Completed()
	case <-ctx.Done():
		return false, false
	}
}
