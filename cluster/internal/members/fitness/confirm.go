package fitness

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
)

const (
	// confirmSteps is the number of steps between two linearizable reads of each replica.
	confirmSteps = 4
	// staleAfter is how long such a read may take. An election takes less.
	staleAfter = 3 * time.Second
)

// confirmations checks that this node's replicas are current. The leader that a replica remembers does not
// show that: a learner never forgets it, and neither does a replica whose disk hangs.
type confirmations struct {
	mu sync.Mutex
	// pending has when each unfinished read began.
	pending map[*replica.Replica]time.Time
	// confirmed has when the last successful read of each shard began.
	confirmed map[uint64]time.Time
}

// begin starts a read of each replica that has none.
func (c *confirmations) begin(ctx context.Context, work *sync.WaitGroup, replicas []*replica.Replica) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.confirmed, func(shard uint64, _ time.Time) bool {
		return !slices.ContainsFunc(replicas, func(r *replica.Replica) bool { return r.Shard() == shard && r.Serving() })
	})
	for _, r := range replicas {
		if _, reading := c.pending[r]; reading || !r.Serving() || r.Current() {
			continue
		}
		c.pending[r] = time.Now()
		work.Go(func() {
			err := r.CatchUp(ctx) // it fails only when the replica or the node stops
			c.mu.Lock()
			defer c.mu.Unlock()
			if err == nil {
				c.confirmed[r.Shard()] = c.pending[r]
			}
			delete(c.pending, r)
		})
	}
}

// Stale reports whether this node serves a shard from a replica that it cannot confirm to be current.
func (m *Monitor) Stale(shard uint64) bool {
	r, ok := m.opts.Replicas.Replica(shard)
	if !ok || !r.Serving() {
		return false
	}
	m.reads.mu.Lock()
	defer m.reads.mu.Unlock()
	since, reading := m.reads.pending[r]
	return reading && time.Since(since) >= staleAfter
}

func (m *Monitor) anyStale() bool {
	return slices.ContainsFunc(m.opts.Replicas.All(), func(r *replica.Replica) bool { return m.Stale(r.Shard()) })
}

// Lag returns an age such that this node has every write that was acknowledged earlier. That is unknown
// if it lacks a shard, or has not confirmed one since its start.
func (m *Monitor) Lag() (lag time.Duration, known bool) {
	m.reads.mu.Lock()
	defer m.reads.mu.Unlock()
	for _, shard := range m.opts.Catalog.Shards() {
		began, confirmed := m.reads.confirmed[shard]
		if !confirmed {
			return 0, false
		}
		lag = max(lag, time.Since(began))
	}
	return lag, true
}
