package repair

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// scrubRate is how many bytes of files a scrub reads per second.
	scrubRate = 4 << 20
	// firstScrubPart is the part of the interval before the first scrub, so that frequent restarts do not prevent it.
	firstScrubPart = 12
)

// scrub checks this node's files, and compares the replicas of the shards that it leads, until ctx is done.
func (r *Repairer) scrub(ctx context.Context) {
	if r.ScrubInterval <= 0 || !received(ctx, r.Ready) {
		return
	}
	for wait := jitter(r.ScrubInterval / firstScrubPart); pause.For(ctx, wait); wait = r.ScrubInterval {
		switch err := r.scrubOnce(ctx); {
		case err == nil:
			r.scrubbedMS.Store(time.Now().UnixMilli())
			r.Log.Info().Msg("scrub completed")
		case ctx.Err() == nil:
			r.Log.Warn().Err(err).Msg("the scrub is incomplete; retrying at the next interval")
		}
	}
}

// jitter returns a duration between d and twice that.
func jitter(d time.Duration) time.Duration { return d + rand.N(d+1) }

func (r *Repairer) scrubOnce(ctx context.Context) (failed error) {
	for _, s := range r.Replicas.All() {
		if !s.Serving() {
			continue
		}
		err := s.Verify(ctx, scrubRate)
		if err == nil && s.Leads() && s.Damage() == nil && !r.Catalog.Alone() {
			_, err = r.Compare(ctx, s.Shard(), true)
		}
		if err != nil && s.Serving() {
			failed = errors.Join(failed, fmt.Errorf("shard %d: %w", s.Shard(), err))
		}
	}
	return errors.Join(failed, r.Replicas.RestoreIdentity(), r.verifyLog(ctx))
}

// reviewDisputes compares disputed shards again, until ctx is done.
func (r *Repairer) reviewDisputes(ctx context.Context) {
	for received(ctx, r.disputed) && pause.For(ctx, maxPause) {
		for s := range r.notes.current() {
			if s.node != "" {
				continue
			}
			if r.Catalog.Table().Deleted(s.shard) {
				r.notes.clear(s)
			} else if _, err := r.Compare(ctx, s.shard, true); err != nil {
				r.Log.Debug().Err(err).Uint64("shard", s.shard).Msg("cannot compare the replicas again yet")
			}
			signal(r.disputed)
		}
	}
}
