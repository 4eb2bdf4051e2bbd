// Package leaders ends waits and streams at a node that has known no leader for long, or whose
// replica is stale. Such a node is partitioned or hangs, so its clients would miss new commits.
// It also lets calls that require a leader wait for a leadership transfer.
package leaders

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// NoLeaderTimeout is how long a shard may be without a leader. An election takes less, and
	// etcd waits as long: three of its election timeouts.
	NoLeaderTimeout = 3 * time.Second
	// Check is how often the leaders are checked.
	Check = 500 * time.Millisecond

	// transferGrace covers a leadership transfer, and the status poll that reports it to a node without a replica.
	transferGrace = time.Second
	transferCheck = 10 * time.Millisecond
)

// ErrStale is the cause of Lost when a replica has just become stale. Other nodes may still have a leader.
var ErrStale = errors.New("leaders: the replica is stale")

// Leaders records how long shards have had no leader.
type Leaders struct {
	cluster Cluster
	renew   bool

	mu     sync.Mutex // protects shards
	shards map[uint64]*shard
}

type shard struct {
	gone time.Time // when the leader was first missed; zero while there is one
	over context.Context
	end  context.CancelCauseFunc

	graceEnd time.Time // when calls of Await stop waiting; zero while there is a leader
}

// Cluster reports the leader that a node knows.
type Cluster interface {
	RaftView(shard uint64) cluster.RaftView
	// Stale reports whether the node cannot confirm that its replica of a shard is current.
	Stale(shard uint64) bool
}

// New returns Leaders for the shards of a cluster. A wait or stream that begins at a
// shard without a leader ends at once or, if renew is set, after another Patience, so
// that a client that finds no better node is not sent in circles.
func New(c Cluster, renew bool) *Leaders {
	return &Leaders{cluster: c, renew: renew, shards: make(map[uint64]*shard)}
}

// Run checks the leaders until ctx is done.
func (l *Leaders) Run(ctx context.Context) {
	ticker := time.NewTicker(Check)
	defer ticker.Stop()
	for {
		select {
		case now := <-ticker.C:
			l.look(now)
		case <-ctx.Done():
			return
		}
	}
}

func (l *Leaders) look(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, s := range l.shards {
		switch stale := l.cluster.Stale(id); {
		case l.cluster.RaftView(id).LeaderID != 0 && !stale:
			s.gone, s.graceEnd = time.Time{}, time.Time{}
			if s.over.Err() != nil {
				s.begin()
			}
		case s.gone.IsZero() && !stale:
			s.gone = now
		case s.gone.IsZero(): // a stale replica has already waited for Patience
			l.end(s, now, ErrStale)
		case now.Sub(s.gone) >= NoLeaderTimeout:
			l.end(s, now, nil)
		}
	}
}

func (l *Leaders) end(s *shard, now time.Time, cause error) {
	if s.end(cause); l.renew {
		s.begin()
		s.gone = now
	}
}

func (s *shard) begin() { s.over, s.end = context.WithCancelCause(context.Background()) }

// Lost returns a context that is done once a shard has had no leader for long, or is stale.
func (l *Leaders) Lost(id uint64) context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.shardLocked(id).over
}

// Await reports whether a shard has a leader. Balancing and moves transfer the leadership in a healthy
// cluster, so it waits briefly for one: in one period per outage, and for at most half of ctx's timeout.
func (l *Leaders) Await(ctx context.Context, id uint64) bool {
	if l.cluster.RaftView(id).LeaderID != 0 {
		return true
	}
	l.mu.Lock()
	s := l.shardLocked(id)
	if s.graceEnd.IsZero() {
		s.graceEnd = time.Now().Add(transferGrace)
	}
	wait := time.Until(s.graceEnd)
	l.mu.Unlock()
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for l.cluster.RaftView(id).LeaderID == 0 {
		if !pause.For(ctx, transferCheck) {
			return false
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.graceEnd = time.Time{}
	return true
}

func (l *Leaders) shardLocked(id uint64) *shard {
	s := l.shards[id]
	if s == nil {
		s = new(shard)
		s.begin()
		l.shards[id] = s
	}
	return s
}
