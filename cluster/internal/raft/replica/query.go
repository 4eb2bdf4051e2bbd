package replica

import (
	"context"
	"errors"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/cluster/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Query answers queries from this replica's state.
func (r *Replica) Query(ctx context.Context, opts api.ReadOptions, queries []*queryv1.Query, answered func(int, *queryv1.Answer)) error {
	if !opts.Serializable && !r.Current() {
		if err := r.reads.wait(ctx); err != nil {
			return err
		}
	}
	if opts.MinIndex > r.machine.Applied() {
		if err := r.machine.WaitApplied(ctx, opts.MinIndex); err != nil {
			return r.unavailable(ctx, err)
		}
	}
	if err := opts.Turns.Enter(ctx); err != nil {
		return err
	}
	defer opts.Turns.Leave()
	return r.machine.QueryAll(ctx, queries, answered)
}

// Current reports whether this replica has certainly applied everything that was
// acknowledged, so that a linearizable read need not ask Raft. An only replica
// acknowledges a command after applying it. After a start it must first apply the log,
// which ends with its claim.
func (r *Replica) Current() bool { return r.host.Alone() && r.asLeader.Serves() }

// CatchUp waits until this replica has applied everything that was acknowledged before the call.
func (r *Replica) CatchUp(ctx context.Context) error {
	if r.Current() {
		return nil
	}
	return r.reads.wait(ctx)
}

// readIndex asks the leader for its commit index and waits until it is applied here. It
// fails without a leader and right after an election.
func (r *Replica) readIndex(ctx context.Context, moved, covered <-chan struct{}) bool {
	// A new leader drops a follower's request without a response until it has committed an entry.
	var recheck <-chan time.Time
	if !r.claimed() {
		ticker := time.NewTicker(readPause / 2)
		defer ticker.Stop()
		recheck = ticker.C
	}
	state, err := r.host.raft.readIndex(r.shard)
	if err != nil {
		r.reads.over.Store(errors.Is(err, dragonboat.ErrShardNotFound) || errors.Is(err, api.ErrStopped))
		return false
	}
	for {
		select {
		case result := <-state.ResultC():
			state.Release()
			return result.Completed()
		case <-recheck:
			if !r.claimed() {
				continue
			}
		case <-moved: // the old leader may never respond
		case <-covered:
		case <-ctx.Done():
		}
		return false
	}
}

// claimed reports whether this replica has applied the claim of the current term's leader.
func (r *Replica) claimed() bool {
	known, _ := r.Leadership()
	return r.machine.Epoch() >= known.Term
}

// unavailable returns ErrUnavailable if ctx is done, otherwise err.
func (r *Replica) unavailable(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return api.ErrUnavailable
	}
	return err
}
