package replica

import (
	"cmp"
	"context"
	"fmt"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/internal/datadir"
)

// start starts the replica, waits until its state is open and
// checks its log.
func (r *Replica) start(ctx context.Context) error {
	opts := &r.host.opts
	id := opts.Identity
	known, err := withHost(r.host.raft, func(nh *dragonboat.NodeHost) (bool, error) { return nh.HasNodeInfo(r.shard, r.id), nil })
	if err != nil {
		return err
	}
	var members map[uint64]string
	join := false
	switch {
	case known:
	case r.record.Stage == datadir.Running:
		return id.Lost(fmt.Sprintf("the Raft log in %s has no entries of shard %d", opts.Dir, r.shard))
	default:
		members, join = r.record.Founders, len(r.record.Founders) == 0
	}

	mark, err := openMark(opts.Dir.State(r.shard, r.id) + markSuffix)
	if err != nil {
		return fmt.Errorf("cannot open the state of shard %d: %w", r.shard, err)
	}
	r.machine.mark = mark
	err = r.host.raft.do(func(nh *dragonboat.NodeHost) error {
		return nh.StartOnDiskReplica(members, join,
			func(uint64, uint64) dbsm.IOnDiskStateMachine { return r.machine },
			config.Config{
				ShardID: r.shard, ReplicaID: r.id, IsNonVoting: r.record.Learner,
				CheckQuorum: true, PreVote: true, OrderedConfigChange: true,
				HeartbeatRTT: opts.HeartbeatTicks, ElectionRTT: opts.ElectionTicks,
				SnapshotEntries: 0, CompactionOverhead: opts.CompactionOverhead, // keepLog compacts the log
				SnapshotCompressionType: config.Snappy,
				MaxInMemLogSize:         uint64(cmp.Or(opts.Memory.Unapplied, 128<<20)),
			})
	})
	if err != nil {
		return fmt.Errorf("cannot start shard %d: %w", r.shard, err)
	}
	r.started.Store(true)
	select {
	case <-r.machine.opened:
	case <-ctx.Done():
		return fmt.Errorf("cannot open the state of shard %d in time: %w", r.shard, ctx.Err())
	}
	if r.machine.openErr != nil {
		return fmt.Errorf("cannot open the state of shard %d in %s: %w", r.shard,
			opts.Dir.State(r.shard, r.id), r.machine.openErr)
	}
	return r.checkLog()
}

// checkLog returns an error if the Raft log has lost its end, as happens when its last
// file is damaged: the engine takes that for a write that a crash cut short. Only
// logged entries are applied, so a state or a mark that is ahead of the log proves the
// loss (promise S2).
func (r *Replica) checkLog() error {
	opts := &r.host.opts
	id := opts.Identity
	applied := max(r.machine.openIndex, r.machine.mark.found)
	if _, last := r.machine.raftLog.GetRange(); last < applied {
		return id.Lost(fmt.Sprintf("the Raft log in %s ends at entry %d of shard %d, but its state has applied entry %d",
			opts.Dir, last, r.shard, applied))
	}
	return nil
}
