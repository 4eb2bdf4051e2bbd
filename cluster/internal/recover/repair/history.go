package repair

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
)

const (
	// maxRebuilds is how often a node rebuilds one shard within recent.
	maxRebuilds = 3
	recent      = 24 * time.Hour
	// keptFor is how long damaged files are kept.
	keptFor = 7 * 24 * time.Hour
)

// checkHistory returns an error if the disk keeps damaging a shard.
func (l *Local) checkHistory(own subject) error {
	rebuilds, err := l.Dir.Rebuilds()
	rebuilds = slices.DeleteFunc(rebuilds, func(r datadir.Rebuild) bool {
		return r.Shard != own.shard && r.Shard != datadir.AllShards || time.Since(r.Time) > recent
	})
	if len(rebuilds) < maxRebuilds {
		return err
	}
	return fmt.Errorf("it was rebuilt %d times in 24 hours, so the disk or memory may be failing: stop the node, run `conclave member replace %s` "+
		"and start it on other hardware, or delete %s to try again", len(rebuilds), own.node, l.Dir.Damaged())
}

func (l *Local) logRebuilt(shard uint64, majority bool) {
	source := "an intact replica"
	if majority {
		source = "the majority"
	}
	l.Log.Warn().Uint64("shard", shard).Str("damaged_files", l.Dir.Damaged()).Msgf("the replica was rebuilt from %s; check the disk", source)
}

// discard deletes damaged files, except the latest of each shard unless all is set. It returns the remaining records.
func (l *Local) discard(all bool) (kept []datadir.Rebuild, err error) {
	rebuilds, err := l.Dir.Rebuilds()
	newer := make(map[uint64]bool)
	for _, r := range rebuilds {
		expired := time.Since(r.Time) > keptFor
		if all || expired || newer[r.Shard] || newer[datadir.AllShards] {
			err = errors.Join(err, r.Discard())
		}
		if newer[r.Shard] = true; expired {
			err = errors.Join(err, os.Remove(r.Path))
		} else {
			kept = append(kept, r)
		}
	}
	return kept, err
}

// prune deletes what rebuilds have left and is not kept, and reports whether any record remains.
func (r *Repairer) prune() bool {
	free, least := r.Space.SpaceFor(0)
	low := free < 2*least // before they cause a rejected write
	if _, need := r.Space.SpaceFor(2 * r.awaitedBytes()); free < need {
		low = true
	}
	kept, err := r.discard(r.needsSpace.Swap(false) || low)
	if err := errors.Join(err, os.RemoveAll(r.Dir.Rebuilding())); err != nil {
		r.Log.Warn().Err(err).Msg("cannot delete damaged files")
	}
	count := int64(0)
	for _, rebuild := range kept {
		if time.Since(rebuild.Time) <= recent {
			count++
		}
	}
	r.recentRebuilds.Store(count)
	return len(kept) > 0
}

// awaitedBytes returns the size of the largest shard without a replica on this node. The planner adds one,
// as after a rebuild of the Raft log, only if twice as much is free.
func (r *Repairer) awaitedBytes() (largest int64) {
	for _, report := range r.Peers.Reports() {
		for _, s := range report.Status.GetShards() {
			if _, local := r.Replicas.Replica(s.GetShardId()); !local {
				largest = max(largest, s.GetStateBytes())
			}
		}
	}
	return largest
}

// FreeSpace has the damaged files deleted soon, because a snapshot does not fit. It does not block.
func (r *Repairer) FreeSpace() {
	r.needsSpace.Store(true)
	signal(r.suspended)
}
