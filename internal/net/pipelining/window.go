// Package pipelining decides how many requests may be in flight to a quorum: log entries of a leader,
// or ReadIndex requests of a replica.
//
// A request that waits for another one's network round trip gains nothing, but one that waits while
// CPU or disk is busy lets a batch grow. So the window is wide while the round trip dominates the
// latency, and one request otherwise.
package pipelining

import (
	"cmp"
	"time"
)

const (
	// overlap is how many requests may be started in the time that one spends outside the network.
	overlap = 4
	// minLocal is the least time outside the network that a window assumes. It limits the rate of
	// requests, and keeps the window of a loopback cluster narrow.
	minLocal = 600 * time.Microsecond
	// maxSize limits the window on very slow networks.
	maxSize = 128
	// burst is how many requests may be started ahead of their pace.
	burst = 4
)

// Window paces requests evenly over their latency, so that a burst does not fill it with small batches
// and make the rest wait for a round trip. The zero value is ready. It is not safe for concurrent use.
type Window struct {
	// latency is a moving average, 0 before the first request has ended.
	latency time.Duration
	// next is when the next request is due at an even pace.
	next time.Time
}

// Observe records the latency of a request. The average rises slowly, so that a single slow fsync
// does not narrow the window.
func (w *Window) Observe(latency time.Duration) {
	switch {
	case w.latency == 0:
		w.latency = latency
	case latency > w.latency:
		w.latency += min(latency-w.latency, w.latency) / 32
	default:
		w.latency -= (w.latency - latency) / 8
	}
}

// Size returns how many requests should be in flight, given the network's round trip.
func (w *Window) Size(roundTrip time.Duration) int {
	local := max(w.latency-roundTrip, minLocal)
	return min(1+int(overlap*roundTrip/local), maxSize)
}

// Admit reports whether a request may start now, and if so counts it. Otherwise the caller asks again
// when a request ends, or after wait if that is above 0.
func (w *Window) Admit(now time.Time, roundTrip time.Duration, inFlight int) (ok bool, wait time.Duration) {
	size := w.Size(roundTrip)
	ahead := min(burst, size-1)
	if inFlight >= size+ahead {
		return false, 0
	}
	if inFlight == 0 || w.next.Before(now) {
		w.next = now
	}
	interval := max(w.latency, roundTrip) / time.Duration(size)
	if wait = w.next.Sub(now) - time.Duration(ahead)*interval; wait > 0 {
		return false, wait
	}
	w.next = w.next.Add(interval)
	return true, 0
}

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
