package diskspace

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// reclaimPause is the least time between two attempts to free space.
	reclaimPause = 2 * time.Second
	// reclaimTimeout bounds each step of an attempt.
	reclaimTimeout = 30 * time.Second
	// reclaimKeeps is how many log entries are kept for replicas that are slightly
	// behind; others get a snapshot, however often.
	reclaimKeeps = 100
	// worthReclaiming is how many bytes deleted records must take for reclaimWhileLow to rewrite tables:
	// busy tables always have some. That is an estimate, which misses large values among small
	// ones. So while jobs are rejected, tables are rewritten whatever it says, but only for
	// one part in reclaimAllShare of the time, and at least each reclaimAllPause.
	worthReclaiming = 1 << 20
	reclaimAllShare = 10
	reclaimAllPause = 5 * time.Minute
)

// reclaimWhileLow frees disk space while little is left: it removes log entries that are in
// the state, and deleted records. Otherwise that happens only after a number of further
// entries, which may not arrive while writes are rejected.
func (m *Monitor) reclaimWhileLow(ctx context.Context) {
	cut := make(map[uint64]uint64) // by shard, the applied index when its log was last compacted
	var nextAll time.Time          // when tables may be rewritten whatever the estimate
	for {
		select {
		case <-m.lowSpace:
		case <-ctx.Done():
			return
		}
		began, least, last := time.Now(), int64(worthReclaiming), m.Last()
		onlyNearQuota := last.quota >= nearQuota && !last.Short && last.Free >= 2*last.Least // the log does not count for it
		if last.Near && began.After(nextAll) {
			least = 0
		}
		for _, s := range m.replicas.All() {
			if applied := s.State().Applied(); applied > cut[s.Shard()]+reclaimKeeps && !onlyNearQuota {
				cut[s.Shard()] = applied
				s.CompactLog(ctx, reclaimKeeps)
			}
			reclaim(ctx, s, least)
		}
		if least == 0 {
			nextAll = began.Add(min(reclaimAllShare*time.Since(began), reclaimAllPause))
		}
		if !pause.For(ctx, reclaimPause) {
			return
		}
	}
}

// Defragment frees the disk space of deleted records on this node; the log says how much it was.
// Meanwhile the node serves. Calls at the same time share one pass, which continues if ctx ends.
func (m *Monitor) Defragment(ctx context.Context) error {
	pass := m.defragmenting.DoChan("", func() (any, error) { return nil, m.defragment(m.opts.Stopping) })
	select {
	case done := <-pass:
		return done.Err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (m *Monitor) defragment(ctx context.Context) error {
	if m.Usage().Short {
		m.catchUp(ctx)
	}
	freed := int64(0)
	for _, s := range m.replicas.All() {
		bytes, err := s.State().Reclaim(ctx, 0)
		if freed += bytes; err != nil && s.Quarantined() == nil {
			return err
		}
	}
	if freed == 0 {
		m.log.Info().Msg("defragmentation finished: no disk space to reclaim")
	} else {
		m.log.Info().Int64("bytes", freed).Msg("defragmentation finished: disk space was reclaimed")
	}
	return m.recheckQuota(ctx)
}

// DeletedBytes estimates how much Defragment would free.
func (m *Monitor) DeletedBytes() (bytes int64) {
	for _, s := range m.replicas.All() {
		bytes += s.State().DeletedBytes()
	}
	return bytes
}

// reclaim frees the space of deleted records if they take at least least.
func reclaim(ctx context.Context, s *replica.Replica, least int64) {
	ctx, cancel := context.WithTimeout(ctx, reclaimTimeout)
	defer cancel()
	if _, err := s.State().Reclaim(ctx, least); err != nil && ctx.Err() == nil {
		s.Log().Debug().Err(err).Msg("cannot free the space of deleted records yet")
	}
}
