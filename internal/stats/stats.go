// Package stats has the counters that lower layers update and that a node exports as metrics. They
// keep those layers independent of Prometheus. All are safe for concurrent use, and ready as zero values.
package stats

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// The upper bounds of the buckets double from firstBound. One more bucket has the rest.
const (
	firstBound = 125 * time.Microsecond
	bounds     = 17
)

// Durations is a histogram.
type Durations struct {
	counts [bounds + 1]atomic.Uint64
	sum    atomic.Int64
}

// Observe adds a sample.
func (d *Durations) Observe(sample time.Duration) {
	d.counts[min(bits.Len64(uint64(max(sample-1, 0)/firstBound)), bounds)].Add(1)
	d.sum.Add(int64(sample))
}

// Seconds returns the number and sum of the samples, and how many are at most each bound.
func (d *Durations) Seconds() (count uint64, sum float64, buckets map[float64]uint64) {
	buckets = make(map[float64]uint64, bounds)
	for i := range d.counts {
		if count += d.counts[i].Load(); i < bounds {
			buckets[(firstBound << i).Seconds()] = count
		}
	}
	return count, time.Duration(d.sum.Load()).Seconds(), buckets
}

// Counts has the number of samples in each bucket of a histogram.
type Counts [bounds + 1]uint64

// Counts returns the current counts.
func (d *Durations) Counts() (c Counts) {
	for i := range c {
		c[i] = d.counts[i].Load()
	}
	return c
}

// Quantile estimates a quantile of the samples since earlier counts. ok is false if there are none.
func (c Counts) Quantile(earlier Counts, q float64) (_ time.Duration, ok bool) {
	var rank float64
	for i := range c {
		c[i] -= earlier[i]
		rank += q * float64(c[i])
	}
	var lower time.Duration
	for i, n := range c {
		upper := firstBound << i
		if n > 0 && rank <= float64(n) {
			return lower + time.Duration(float64(upper-lower)*rank/float64(n)), true
		}
		lower, rank = upper, rank-float64(n)
	}
	return 0, false
}

// Peer counts the Raft traffic with another node.
type Peer struct {
	SentBytes, ReceivedBytes atomic.Int64
	// Failures counts the connections that could not be opened, and the writes that failed.
	Failures atomic.Int64
	// RoundTrips has the round trips of heartbeats, so only a leader adds to it.
	RoundTrips Durations
}

// Proposals counts the commands that a node's clients have submitted.
type Proposals struct {
	// Failed counts those without a result. A rejection by the state machine is a result.
	Pending, Failed atomic.Int64
	// Latency has the time until all commands that were submitted together are decided.
	Latency Durations
}

// Operations counts a replica's operations.
type Operations struct {
	// These count operations on keys, including those within transactions.
	Puts, Deletes, Ranges, Txns atomic.Int64
	Losses                      NewLosses
}

// Backups has the Unix times of the newest backups that were confirmed to a node, and the time at which the
// next one of the cluster is overdue, or 0.
type Backups struct{ Cluster, Namespace, Overdue atomic.Int64 }
