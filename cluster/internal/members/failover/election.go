package failover

import (
	"time"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

const (
	// minRequestTimeout is the least time that an election gets before another one begins.
	minRequestTimeout = 100 * time.Millisecond
	// maxFailed keeps the election timeout from overflowing.
	maxFailed = 8
)

// election is the latest term of a shard, and since when this node knows of it.
type election struct {
	term  uint64
	since time.Time
	// logged is set once a campaign after this term has been logged. Raft may skip the first attempts.
	logged bool
}

// observe returns the election after a poll has shown a term.
func (e election) observe(term uint64, now time.Time) election {
	if term > e.term {
		return election{term: term, since: now}
	}
	return e
}

// due reports whether the successor campaigns now, and after which term.
//
// If it follows the lost leader in the latest term, no election has begun, so it campaigns at once.
// Otherwise a leader may have been elected that it has not heard from yet, or the votes may wait for a
// slow disk. It then waits, four times as long after each failed election, and skips a term, because Raft
// lets only a follower campaign at once.
func (e election) due(own *peerv1.LogPosition, follows bool, roundTrip time.Duration, now time.Time) (term uint64, ok bool) {
	if follows {
		return e.term, true
	}
	failed := min((e.term-min(e.term, own.GetLastTerm()))/2, maxFailed)
	return e.term + 1, now.Sub(e.since) >= minRequestTimeout<<(2*failed)+2*roundTrip
}
