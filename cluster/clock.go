package cluster

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/timekeeper"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
)

// Clock is the time of a cluster whose nodes are all in this process, for tests that would
// have to wait otherwise. Nil is the machine's time.
type Clock struct {
	ahead atomic.Int64 // nanoseconds

	mu    sync.Mutex // protects nodes
	nodes []*replica.Host
}

// Now returns the wall clock, by which schedules make jobs.
func (c *Clock) Now() time.Time { return time.Now().Add(c.skipped()) }

func (c *Clock) skipped() time.Duration {
	if c == nil {
		return 0
	}
	return time.Duration(c.ahead.Load())
}

func (c *Clock) join(node *replica.Host) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.nodes = append(c.nodes, node)
	}
}

func (c *Clock) leave(node *replica.Host) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.nodes = slices.DeleteFunc(c.nodes, func(n *replica.Host) bool { return n == node })
	}
}

func (c *Clock) running() []*replica.Host {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

// Elapse moves the wall clock and the log clocks forward by d, and returns when all that is
// due then has happened. It stops at each time of a schedule, so that none of them counts as
// missed. Without a quorum it waits for one. One call at a time.
func (c *Clock) Elapse(ctx context.Context, d time.Duration) error {
	for step := time.Duration(0); ; step = c.untilWake(d) { // first comes what is due already
		c.ahead.Add(int64(step))
		for _, shard := range c.shardIDs() {
			if err := c.elapse(ctx, shard, step); err != nil {
				return err
			}
		}
		if d -= step; d <= 0 {
			return nil
		}
	}
}

// untilWake returns the time until the first schedule is due, at most d.
func (c *Clock) untilWake(d time.Duration) time.Duration {
	for _, node := range c.running() {
		for _, s := range node.All() {
			next, ok := s.State().NextWake()
			if until := time.UnixMilli(next).Sub(c.Now()); ok && until > 0 { // else this replica is behind
				d = min(d, until)
			}
		}
	}
	return d
}

// shardIDs returns the shards of the cluster.
func (c *Clock) shardIDs() (shards []uint64) {
	nodes := c.running()
	if len(nodes) == 0 {
		return []uint64{api.SystemShard} // which has no leader
	}
	for _, node := range nodes {
		for _, r := range node.All() {
			shards = append(shards, r.Shard())
		}
	}
	slices.Sort(shards)
	return slices.Compact(shards)
}

// elapse moves the log clock of a shard, once, even if its leader changes meanwhile.
func (c *Clock) elapse(ctx context.Context, shard uint64, d time.Duration) error {
	for target := int64(0); ; {
		for _, node := range c.running() {
			r, ok := node.Replica(shard)
			if !ok || !r.Leader().Serves() {
				continue
			}
			leader := r.Leader()
			if target == 0 {
				target = leader.Clock() + (d + time.Millisecond - 1).Milliseconds()
			}
			if leader.Reach(ctx, target) {
				return nil
			}
		}
		if !pause.For(ctx, retryElapse) {
			return api.ErrNoLeader
		}
	}
}

// retryElapse is how long elapse waits for a leader before it checks again.
const retryElapse = 5 * time.Millisecond

// AdvanceClock moves the log clock of the shards that this node leads forward, for
// tests that would have to wait otherwise.
func (c *Cluster) AdvanceClock(d time.Duration) {
	for _, s := range c.replicas.All() {
		s.Leader().AdvanceClock(d)
	}
}

// ClockTolerance is how far a node's clock may be from the cluster time before it is reported.
const ClockTolerance = timekeeper.Tolerance

// Now returns the time by which schedules fire: the cluster time, on which a quorum of the nodes' clocks
// agrees, plus what Config.Clock has skipped.
func (c *Cluster) Now() time.Time { return c.time.Now().Add(c.cfg.Clock.skipped()) }

// TimeRange returns the earliest and the latest cluster time that any node may have now. They are equal
// unless that time has just jumped.
func (c *Cluster) TimeRange() (earliest, latest time.Time) { return c.time.Range() }

// ClockOffset returns how far this node's clock is ahead of the cluster time.
func (c *Cluster) ClockOffset() time.Duration { return c.time.Offset(c.id.Name) }

func (c *Cluster) keepTime(ctx context.Context) { c.time.Run(ctx, c.catalog, c.peers) }
