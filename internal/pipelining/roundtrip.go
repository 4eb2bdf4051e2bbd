package pipelining

import (
	"cmp"
	"time"
)

// memory is how long a sample counts at least. It counts for at most twice as long.
const memory = 2 * time.Second

// RoundTrip estimates the network's round trip as the shortest of the recent samples, because
// queueing only adds to them. The zero value is ready. It is not safe for concurrent use.
type RoundTrip struct {
	// The shortest samples of the period that began at since, and of the one before; 0 if none.
	current, previous time.Duration
	since             time.Time
}

// Observe adds a sample.
func (r *RoundTrip) Observe(now time.Time, sample time.Duration) {
	if now.Sub(r.since) >= memory {
		r.previous, r.current, r.since = r.current, 0, now
	}
	r.current = min(cmp.Or(r.current, sample), sample)
}

// Estimate returns the round trip, 0 before the first sample. It does not age without samples.
func (r *RoundTrip) Estimate() time.Duration { return min(cmp.Or(r.previous, r.current), r.current) }
