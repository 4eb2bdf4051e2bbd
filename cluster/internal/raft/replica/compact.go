package replica

import (
	"context"
	"math"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// cutPause is the time between a failed log compaction and the next attempt.
	cutPause = time.Second
	// cutTimeout limits one log compaction.
	cutTimeout = 30 * time.Second
)

// CompactLog makes the state durable and removes all log entries but the last keep, even if
// another replica needs them. A failure is logged, and the caller may try again later.
func (r *Replica) CompactLog(ctx context.Context, keep uint64) {
	_, _ = r.cutLog(ctx, dragonboat.SnapshotOption{OverrideCompactionOverhead: true, CompactionOverhead: keep})
}

// keepLog has Dragonboat make the state durable after every SnapshotEntries applied entries, or
// SnapshotBytes of them, and compacts the log, until ctx is done. Dragonboat's own snapshots would
// compact the log even if a replica still needs it.
func (r *Replica) keepLog(ctx context.Context) {
	behind := r.log.Sample(&zerolog.BurstSampler{Burst: 1, Period: 30 * time.Second})
	durable := uint64(0)
	for {
		first := r.FirstLogIndex()
		durable = max(durable, first-1) // the log was compacted or replaced by others, too
		if err := r.machine.awaitGrowth(ctx, durable, r.host.opts.SnapshotEntries); err != nil {
			return // stopping
		}
		if r.retainsLog() && pause.For(ctx, cutPause) {
			continue
		}
		index, err := r.cutLog(ctx, r.cutOption(first, &behind))
		switch {
		case err == nil && index > 0:
			durable = index
		case !pause.For(ctx, cutPause):
			return
		}
	}
}

// cutOption returns how much of a log that begins at first is removed.
func (r *Replica) cutOption(first uint64, behind *zerolog.Logger) dragonboat.SnapshotOption {
	to, dropped := r.keeper.cutTo(first, r.appliedSize(), r.machine.SnapshotBytes(), r.host.opts.Progress(r.shard))
	if dropped {
		behind.Warn().Msg("the Raft log is too large to retain for a lagging node; that node needs another snapshot")
	}
	if to < first {
		return dragonboat.SnapshotOption{OverrideCompactionOverhead: true, CompactionOverhead: math.MaxUint64}
	}
	// An index, because the entries after it may be needed by the time of the compaction: that
	// waits while a snapshot is sent.
	return dragonboat.SnapshotOption{OverrideCompactionOverhead: true, CompactionIndex: to}
}

// FirstLogIndex returns the index of the first entry in the replica's Raft log, which must be open.
func (r *Replica) FirstLogIndex() uint64 {
	first, _ := r.machine.raftLog.GetRange()
	return first
}

// appliedSize returns the size of the log at the last applied entry.
func (r *Replica) appliedSize() logSize {
	return logSize{index: r.machine.Applied(), bytes: r.machine.logged.Load()}
}

// cutLog has Dragonboat write the state to disk and remove log entries that it has. It
// returns the index of the state, 0 if there was nothing to do. The caller retries after a
// failure; a failed write ends the process elsewhere.
func (r *Replica) cutLog(ctx context.Context, option dragonboat.SnapshotOption) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, cutTimeout)
	defer cancel()
	var index uint64
	err := r.host.raft.await(ctx, func(ctx context.Context, nh *dragonboat.NodeHost) (err error) {
		index, err = nh.SyncRequestSnapshot(ctx, r.shard, option)
		return err
	})
	if err != nil {
		r.log.Debug().Err(err).Msg("cannot compact the Raft log yet")
	}
	return index, err
}
