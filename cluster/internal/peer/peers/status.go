package peers

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// ReportLasts is how long a status affects admission and log retention, so that a dead node does not block the others.
const ReportLasts = 5 * time.Second

// NodeStatus is the latest status of a node. It must not be changed.
type NodeStatus struct {
	Node   string
	Status *peerv1.StatusResponse
	// Asked is when the status was requested.
	Asked time.Time
}

// Current reports whether there is a status that is at most maxAge old.
func (r NodeStatus) Current(maxAge time.Duration) bool {
	return r.Status != nil && time.Since(r.Asked) <= maxAge
}

// Reports is the status table at one moment, sorted by node. It is replaced, never changed.
type Reports []NodeStatus

// Of returns the report of a node. Its status is nil if there is none.
func (all Reports) Of(node string) NodeStatus {
	if i, found := all.search(node); found {
		return all[i]
	}
	return NodeStatus{Node: node}
}

func (all Reports) search(node string) (int, bool) {
	return slices.BinarySearchFunc(all, node, func(r NodeStatus, node string) int { return cmp.Compare(r.Node, node) })
}

// with returns the table with a report, unless it has one that was requested later.
func (all Reports) with(r NodeStatus) Reports {
	i, found := all.search(r.Node)
	switch {
	case !found:
		return slices.Insert(slices.Clone(all), i, r)
	case r.Asked.Before(all[i].Asked):
		return all
	}
	return slices.Replace(slices.Clone(all), i, i+1, r)
}

// Reports returns the latest status of each peer, whoever requested it. It takes no lock.
func (p *Pool) Reports() Reports { return *p.reports.Load() }

// Changed returns a channel that is closed when Reports next changes.
func (p *Pool) Changed() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.changed
}

// pollPause is the time between two requests for a peer's status.
const pollPause = 500 * time.Millisecond

// poll keeps the peer's status current until ctx is done.
func (p *Peer) poll(ctx context.Context) {
	var trips [4]time.Duration
	for pause.For(ctx, pollPause) {
		asked := time.Now()
		_ = p.Refresh(ctx) // readers see a failure as the age of the status
		copy(trips[1:], trips[:])
		trips[0] = time.Since(asked)
		p.roundTrip.Store(int64(slices.Sorted(slices.Values(trips[:]))[1]))
	}
}

// RoundTrip returns the second shortest of the last four polls. Load delays single polls, and a slow link all.
func (p *Peer) RoundTrip() time.Duration { return time.Duration(p.roundTrip.Load()) }

// Refresh updates the peer's status in the pool.
func (p *Peer) Refresh(ctx context.Context) error {
	_, err := p.Status(ctx, &peerv1.StatusRequest{})
	return err
}

// record stores a status, unless its peer was removed meanwhile.
func (p *Pool) record(from *Peer, r NodeStatus) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if from.running.Err() == nil {
		p.publishLocked(p.Reports().with(r))
	}
}

func (p *Pool) publishLocked(all Reports) {
	p.reports.Store(&all)
	close(p.changed)
	p.changed = make(chan struct{})
}

// Progress returns the applied index in a shard of each node that has a current report of it.
func (p *Pool) Progress(shard uint64) map[string]uint64 {
	applied := make(map[string]uint64)
	for _, r := range p.Reports() {
		if s := ShardOf(r.Status, shard); s != nil && r.Current(ReportLasts) {
			applied[r.Node] = s.GetAppliedIndex()
		}
	}
	return applied
}

// SpaceToCatchUp returns the free disk space per replica of each node that is stale in a shard, or low on disk space.
func (p *Pool) SpaceToCatchUp(shard uint64) map[string]int64 {
	space := make(map[string]int64)
	for _, r := range p.Reports() {
		node := r.Status
		if s := ShardOf(node, shard); s != nil && r.Current(ReportLasts) && node.FreeBytes != nil && (s.GetStale() || node.GetFreeBytes() < node.GetMinFreeBytes()) {
			space[r.Node] = node.GetFreeBytes() / int64(len(node.GetShards()))
		}
	}
	return space
}

// ShardOf returns a node's status of a shard, nil if it has no replica.
func ShardOf(node *peerv1.StatusResponse, shard uint64) *peerv1.ShardStatus {
	if i := slices.IndexFunc(node.GetShards(), func(s *peerv1.ShardStatus) bool { return s.GetShardId() == shard }); i >= 0 {
		return node.GetShards()[i]
	}
	return nil
}

// Totals returns the size of a node's state on disk and in memory.
func Totals(node *peerv1.StatusResponse) (bytes, memoryBytes int64) {
	for _, s := range node.GetShards() {
		bytes, memoryBytes = bytes+s.GetStateBytes(), memoryBytes+s.GetMemoryBytes()
	}
	return bytes, memoryBytes
}

// DiskLimits is how a node's disk and quota limit the writes of a shard. The fields are those of its status.
type DiskLimits struct {
	NoSpace, NearNoSpace, ResultsAtLimit, ReserveUsed bool
	// SpareBytes is nil if its free space does not limit the shard.
	SpareBytes *int64
}

// DiskIn returns the limits that a node reports for a shard.
func DiskIn(node *peerv1.StatusResponse, shard uint64) DiskLimits {
	if in := node.GetFitness().GetNeededIn(); api.NeededIn(node, shard) {
		return DiskLimits{in.NoSpace, in.NearNoSpace, in.ResultsAtLimit, in.ReserveUsed, in.SpareBytes}
	}
	return DiskLimits{node.NoSpace, node.NearNoSpace, node.ResultsAtLimit, node.ReserveUsed, node.SpareBytes}
}

// Condition returns the condition that a node reports.
func Condition(node *peerv1.StatusResponse) condition.Condition {
	return condition.Condition(node.GetFitness().GetCondition())
}

// OverLimit reports whether a node rejects writes, or is about to.
func OverLimit(node *peerv1.StatusResponse) bool {
	over := func(used, limit int64) bool { return limit > 0 && used > limit }
	bytes, memory := Totals(node)
	return node.GetNoSpace() || Condition(node) == condition.LowDisk || node.GetMemoryPressure() != 0 ||
		over(bytes, node.GetQuotaBytes()) || over(memory, node.GetMemoryLimitBytes())
}

// Quarantined reports whether a node has quarantined its replica of a shard.
func Quarantined(node *peerv1.StatusResponse, shard uint64) bool {
	return slices.ContainsFunc(node.GetDamage(), func(d *peerv1.Damage) bool { return d.GetNode() == node.GetName() && d.GetShardId() == shard })
}

// A node whose replicas do not run has no Pool. It uses these calls to learn how far its peers are.

// Status returns the status of the node at a URL.
func (c *Client) Status(ctx context.Context, url string) (*peerv1.StatusResponse, error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	return c.service(url).Status(ctx, &peerv1.StatusRequest{})
}

// LogEnd returns the last entry in a shard's log on the node at a URL, and false if the node does not report it.
func (c *Client) LogEnd(ctx context.Context, url string, shard uint64) (replica.LogEnd, bool) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	stream, err := c.Replicas(url).Save(ctx, &peerv1.SaveRequest{ShardId: shard, Rescue: true, Probe: true})
	if err != nil {
		return replica.LogEnd{}, false
	}
	known := stream.Receive()
	end := replica.LogEnd{Term: stream.Msg().GetLastTerm(), Index: stream.Msg().GetLastIndex()}
	cancel() // Close would read the rest
	_ = stream.Close()
	return end, known
}
