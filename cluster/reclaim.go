package cluster

import (
	"context"
	"time"

	"github.com/lni/dragonboat/v4"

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
	// worthReclaiming is how many bytes deleted records must take for makeRoom to rewrite tables:
	// busy tables always have some. That is an estimate, which misses large values among small
	// ones. So while writes are rejected, tables are rewritten whatever it says, but only for
	// one part in reclaimAllShare of the time, and at least each reclaimAllPause.
	worthReclaiming = 1 << 20
	reclaimAllShare = 10
	reclaimAllPause = 5 * time.Minute
)

// makeRoom frees disk space while little is left: it removes log entries that are in
// the state, and deleted records. Otherwise that happens only after a number of further
// entries, which may not arrive while writes are refused.
func (c *Cluster) makeRoom(ctx context.Context) {
	cut := make(map[uint64]uint64) // by shard, the applied index when its log was last cut
	var nextAll time.Time          // when tables may be rewritten whatever the estimate
	for {
		select {
		case <-c.reclaim:
		case <-ctx.Done():
			return
		}
		began, least := time.Now(), int64(worthReclaiming)
		if c.DiskRoom().Short && began.After(nextAll) {
			least = 0
		}
		for _, id := range c.id.shards() {
			s := c.shards[id]
			if applied := s.machine.Applied(); applied > cut[id]+reclaimKeeps {
				cut[id] = applied
				_, _ = s.cutLog(ctx, dragonboat.SnapshotOption{
					OverrideCompactionOverhead: true, CompactionOverhead: reclaimKeeps,
				})
			}
			s.reclaim(ctx, least)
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
// Meanwhile the node serves. Calls at the same time share one pass, which goes on if ctx ends.
func (c *Cluster) Defragment(ctx context.Context) error {
	pass := c.defragmenting.DoChan("", func() (any, error) { return nil, c.defragment(c.stopped) })
	select {
	case done := <-pass:
		return done.Err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Cluster) defragment(ctx context.Context) error {
	if c.DiskRoom().Short {
		c.catchUp(ctx)
	}
	freed := int64(0)
	for _, id := range c.id.shards() {
		bytes, err := c.shards[id].machine.Reclaim(ctx, 0)
		if freed += bytes; err != nil {
			return err
		}
	}
	if freed == 0 {
		c.log.Info().Msg("asked to defragment: there is no disk space to give back")
	} else {
		c.log.Info().Int64("bytes", freed).Msg("defragmented: disk space was given back")
	}
	return c.recheckQuota(ctx)
}

// DeletedBytes estimates how much Defragment would free.
func (c *Cluster) DeletedBytes() (bytes int64) {
	for _, s := range c.shards {
		bytes += s.machine.DeletedBytes()
	}
	return bytes
}

// reclaim frees the space of deleted records if they take at least least.
func (s *shard) reclaim(ctx context.Context, least int64) {
	ctx, cancel := context.WithTimeout(ctx, reclaimTimeout)
	defer cancel()
	if _, err := s.machine.Reclaim(ctx, least); err != nil && ctx.Err() == nil {
		s.log.Debug().Err(err).Msg("cannot free the space of deleted records yet")
	}
}
