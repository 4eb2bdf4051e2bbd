package node

import (
	"time"

	"github.com/conclavehq/conclave/internal/config"
)

const (
	// compactEvery is the longest time between two compactions, as in etcd.
	compactEvery = time.Hour
	// countEvery is how often history is compacted that is kept by number.
	countEvery = 5 * time.Minute
	// perPeriod is how often a node checks between two compactions.
	perPeriod = 10
)

// retention decides up to which revision a namespace's history is removed.
type retention struct {
	keep config.Retention
	// every is how often to check; 0 if all history is kept.
	every time.Duration
}

// moment is a revision, and when this node saw it. It ages the revisions that have no stored time: those
// after the last one that has.
type moment struct {
	revision int64
	at       time.Time
}

func newRetention(keep config.Retention) retention {
	r := retention{keep: keep}
	switch {
	case keep.Revisions > 0:
		r.every = countEvery
	case keep.For > 0:
		r.every = max(min(keep.For, compactEvery)/perPeriod, time.Millisecond)
	}
	return r
}

// cutoff returns the time before which history may be removed. It advances once per period, at the same
// times on all nodes, so neither a restart nor a change of leader affects it.
func (r retention) cutoff(now time.Time) time.Time {
	return now.Add(-r.keep.For).Truncate(min(r.keep.For, compactEvery))
}

// due returns the revision up to which to compact, and the moment to pass as seen next time. stored is
// the latest revision before the cutoff, according to the stored times.
func (r retention) due(stored int64, seen, now moment) (int64, moment) {
	switch {
	case r.keep.Revisions > 0:
		return now.revision - r.keep.Revisions, now
	case seen.at.IsZero():
		return stored, now
	case now.at.Sub(seen.at) < r.keep.For:
		return stored, seen
	}
	return max(stored, seen.revision), now
}
