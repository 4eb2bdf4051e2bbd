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
	// perPeriod is how often revisions are noted in the time that they are kept.
	perPeriod = 10
)

// retention decides up to which revision each namespace's history is removed.
type retention struct {
	keep config.Retention
	// every is how often to ask; 0 if all history is kept.
	every time.Duration
	// seen are revisions of each namespace and when they were current, the oldest first.
	seen map[uint32][]moment
	// last is when each namespace was last due.
	last map[uint32]time.Time
}

type moment struct {
	revision int64
	at       time.Time
}

func newRetention(keep config.Retention) retention {
	r := retention{keep: keep, seen: map[uint32][]moment{}, last: map[uint32]time.Time{}}
	switch {
	case keep.Revisions > 0:
		r.every = countEvery
	case keep.For > 0:
		r.every = max(min(keep.For, compactEvery)/perPeriod, time.Millisecond)
	}
	return r
}

// due notes the revision that a namespace has now, and returns the one up to which its
// history is to be removed, 0 if there is nothing to do.
func (r *retention) due(namespace uint32, revision int64, now time.Time) int64 {
	if r.keep.Revisions > 0 {
		return max(0, revision-r.keep.Revisions)
	}
	seen := append(r.seen[namespace], moment{revision, now})
	old := 0
	for old+1 < len(seen) && now.Sub(seen[old+1].at) >= r.keep.For {
		old++
	}
	r.seen[namespace] = seen[old:]
	if now.Sub(seen[old].at) < r.keep.For || now.Sub(r.last[namespace]) < min(r.keep.For, compactEvery) {
		return 0
	}
	r.last[namespace] = now
	return seen[old].revision
}

// forget drops what was noted about a namespace.
func (r *retention) forget(namespace uint32) {
	delete(r.seen, namespace)
	delete(r.last, namespace)
}
