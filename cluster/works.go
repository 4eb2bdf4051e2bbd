package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/internal/pause"
)

// Works returns nil if this node does its own part in every shard, and an error if one of
// its replicas still hangs when ctx is done, which a restart of the process may heal. What
// others cause is no error: a node without a majority works.
func (c *Cluster) Works(ctx context.Context) error {
	for _, s := range c.shards {
		if err := s.works(ctx); err != nil && c.stopped.Err() == nil {
			return fmt.Errorf("the replica of shard %d hangs: %w", s.id, err)
		}
	}
	return nil
}

// works waits until Raft answers a ReadIndex. A follower may be told anything: its leader
// may be away. A leader has to apply the index, unless it steps down.
func (s *shard) works(ctx context.Context) error {
	for {
		answered, current := s.tryReadIndex(ctx)
		if answered && (current || !s.leads()) {
			return s.machine.QueryAll(ctx, nil, nil) // opens the state
		}
		if !pause.For(ctx, readPause) {
			return ctx.Err()
		}
	}
}

// tryReadIndex reports whether Raft answered a ReadIndex at all, and whether this replica
// has applied the index.
func (s *shard) tryReadIndex(ctx context.Context) (answered, current bool) {
	state, err := s.raft.readIndex(s.id)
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
