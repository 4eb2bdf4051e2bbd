package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/pause"
)

// open opens the state of a replica whose log is checked. If the state is damaged, the replica is quarantined
// or, with tolerate and if possible, degraded.
func (r *Replica) open(ctx context.Context, tolerate bool) error {
	dir := r.host.opts.Dir
	copied, err := dir.CopiedIndex(r.record)
	if err == nil {
		err = r.openState(ctx, copied, tolerate)
	}
	if err != nil && ctx.Err() == nil && r.stored.exists && showsDamage(err) {
		r.damaged(err.Error())
	}
	switch applied := r.machine.openIndex; {
	case r.Quarantined() != nil:
	case err != nil:
		return fmt.Errorf("cannot open the state of shard %d in %s: %w", r.shard, dir.State(r.shard, r.id), cmp.Or(ctx.Err(), err))
	case applied > max(r.stored.last, copied): // only logged entries are applied (promise S2)
		return r.logDamage(fmt.Errorf("it ends at entry %d, but the state has applied entry %d", r.stored.last, applied))
	}
	return nil
}

// start has Raft run a replica after its open, or closes it if it is quarantined.
func (r *Replica) start(ctx context.Context) error {
	if r.Quarantined() != nil {
		return r.machine.Close()
	}
	dir := r.host.opts.Dir
	err := catchPanic(dir, r.startRaft)
	for errors.Is(err, dragonboat.ErrShardAlreadyExist) && pause.For(ctx, readPause) {
		r.log.Debug().Msg("waiting for Raft to unload the damaged replica")
		err = catchPanic(dir, r.startRaft)
	}
	if err != nil {
		return fmt.Errorf("cannot start shard %d: %w", r.shard, err)
	}
	r.started.Store(true)
	select {
	case <-r.machine.opened:
		return r.machine.openErr
	case <-ctx.Done():
		return fmt.Errorf("cannot start shard %d in time: %w", r.shard, ctx.Err())
	}
}

// openState opens the state. A quarantine ends if it was for files that are intact now, as after an outage of the disk.
func (r *Replica) openState(ctx context.Context, copied uint64, tolerate bool) error {
	dir := r.host.opts.Dir
	before, err := dir.Quarantined(r.record)
	if err != nil {
		return err
	}
	if before != nil && before.Diverged {
		r.Quarantine(*before)
		return nil
	}
	if r.machine.openIndex, err = r.machine.Machine.Open(r.machine.usable.Done()); err != nil {
		return err
	}
	if copied > 0 && r.machine.openIndex == copied && copied < r.stored.needs {
		if err := r.replayRetained(); err != nil {
			return err
		}
	}
	if r.machine.openIndex < r.stored.needs {
		return fmt.Errorf("the state ends at entry %d, but has had entry %d", r.machine.openIndex, r.stored.needs)
	}
	if before == nil || r.Degraded() != nil {
		return nil
	}
	switch damaged, err := r.machine.Check(ctx, 0); {
	case damaged && tolerate && r.HasLog():
		r.degrade(err.Error())
		return nil
	case err != nil:
		return err
	}
	return r.release(before.Reason)
}

func (r *Replica) startRaft() error {
	opts := &r.host.opts
	var members map[uint64]string
	if !r.stored.exists {
		members = r.record.Founders
	}
	return r.host.raft.do(func(nh *dragonboat.NodeHost) error {
		return nh.StartOnDiskReplica(members, !r.stored.exists && len(members) == 0,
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
}

// startAll checks all logs before it starts a replica, because they share their files.
func (h *Host) startAll(ctx context.Context) error {
	if h.opts.Dir.LogQuarantined() {
		for _, table := range h.oldTables {
			if _, err := checkTable(table); err != nil {
				return err
			}
		}
		if err := h.opts.Dir.ReleaseLog(); err != nil {
			return err
		}
	}
	for _, r := range h.All() {
		if err := r.checkLog(); err != nil {
			return err
		}
	}
	for _, r := range h.All() {
		if err := r.open(ctx, h.opts.Tolerate); err != nil {
			return err
		}
		if err := r.start(ctx); err != nil {
			return err
		}
		if err := h.SystemDamage(); err != nil {
			return err
		}
	}
	return nil
}

// SystemDamage returns a datadir.DamageError if the replica of the system shard is quarantined.
func (h *Host) SystemDamage() error {
	q := h.System().Quarantined()
	if q == nil {
		return nil
	}
	minIndex, err := h.System().MinIndex(0)
	if err != nil {
		return h.System().logDamage(err)
	}
	return &datadir.DamageError{Reason: "the state of the system shard is damaged: " + q.Reason, Diverged: q.Diverged, MinIndex: minIndex}
}
