// Package quota measures namespaces against their soft limits: their size, and their writes per second.
// Package admission enforces them. Every replica measures its own state, so a new leader knows the sizes,
// but it starts with full token buckets.
package quota

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// measurePause is how often the sizes that may have changed are measured.
const measurePause = 250 * time.Millisecond

// followShare is the pause after a pass over all namespaces, as a multiple of its duration.
const followShare = 20

// Monitor follows the namespaces that have a limit or their own shard. It is safe for concurrent use.
type Monitor struct {
	replicas *replica.Host
	catalog  *catalog.Catalog
	// tenants is nil if there are none. The map is replaced, never changed.
	tenants atomic.Pointer[map[uint32]*Tenant]
	// shards has the same tenants by the ID of their shard. It belongs to Run.
	shards map[uint64]*shard
	// alarmed is a set of *Tenant that includes all with an alarm.
	alarmed sync.Map
	// wanting is a set of *Tenant whose jobs were rejected since the last round.
	wanting sync.Map
}

// New returns a monitor that has no tenants until Run.
func New(replicas *replica.Host, known *catalog.Catalog) *Monitor {
	return &Monitor{replicas: replicas, catalog: known}
}

// Run follows the limits and measures the sizes until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	var reclaims sync.WaitGroup
	defer reclaims.Wait()
	changed := m.catalog.Changed()
	m.follow(m.catalog.Namespaces())
	for {
		var next <-chan time.Time
		for key := range m.wanting.Range {
			m.wanting.Delete(key)
			if ns := key.(*Tenant).record.Load(); m.shards[ns.GetShardId()] != nil {
				m.shards[ns.GetShardId()].markDue(ns.GetId())
			}
		}
		if len(m.shards) > 0 {
			for id, s := range m.shards {
				local, _ := m.replicas.Replica(id)
				s.measure(ctx, local, &reclaims)
			}
			next = time.After(measurePause)
		}
		select {
		case <-next:
		case <-changed:
			began := time.Now()
			changed = m.catalog.Changed()
			m.follow(m.catalog.Namespaces())
			// That visits all namespaces, so the changes of a burst share one pass.
			pause.For(ctx, min(followShare*time.Since(began), time.Second))
		case <-ctx.Done():
			return
		}
	}
}

// Tenant returns a namespace that the monitor follows, or nil.
func (m *Monitor) Tenant(id uint32) *Tenant { return m.current()[id] }

func (m *Monitor) current() map[uint32]*Tenant {
	if tenants := m.tenants.Load(); tenants != nil {
		return *tenants
	}
	return nil
}

// follow replaces the set of tenants. Those that stay keep their measurements and tokens, and are
// only due if their size limit has changed.
func (m *Monitor) follow(namespaces []*logv1.Namespace) {
	before, now := m.current(), make(map[uint32]*Tenant)
	shards := make(map[uint64]*shard)
	for _, ns := range namespaces {
		if ns.GetState() != logv1.Namespace_STATE_ACTIVE || ns.GetQuota() == nil && !ns.GetOwnShard() {
			continue
		}
		t := before[ns.GetId()]
		if t == nil {
			t = &Tenant{monitor: m}
		}
		s := shards[ns.GetShardId()]
		if s == nil {
			if s = m.shards[ns.GetShardId()]; s == nil {
				s = &shard{due: make(map[uint32]*Tenant)}
			}
			s.tenants, shards[ns.GetShardId()] = make(map[uint32]*Tenant), s
		}
		now[ns.GetId()], s.tenants[ns.GetId()] = t, t
		if old := t.record.Swap(ns); old == nil || old.GetQuota().GetMaxBytes() != ns.GetQuota().GetMaxBytes() {
			s.markDue(ns.GetId())
		}
	}
	m.shards = shards
	if len(now) == 0 {
		m.tenants.Store(nil)
	} else {
		m.tenants.Store(&now)
	}
}

// Stats are a node's figures for a namespace that has a limit or its own shard.
type Stats struct {
	Name string
	ID   uint32
	// MaxBytes and MaxWrites are its limits; 0 is none.
	MaxBytes, MaxWrites int64
	// UsedBytes is its size on this node. Measured is false if the node has no replica of it.
	UsedBytes int64
	Measured  bool
	// RejectedBySize and RejectedByWrites count the commands that this node rejected as the leader.
	RejectedBySize, RejectedByWrites int64
}

// Stats returns the figures of all namespaces that have a limit or their own shard, by name.
func (m *Monitor) Stats() (all []Stats) {
	for _, t := range m.current() {
		ns := t.record.Load()
		all = append(all, Stats{
			Name: ns.GetName(), ID: ns.GetId(), MaxBytes: ns.GetQuota().GetMaxBytes(), MaxWrites: ns.GetQuota().GetMaxWrites(),
			UsedBytes: t.size.used.Load(), Measured: t.size.measured.Load(),
			RejectedBySize: t.rejectedBySize.Load(), RejectedByWrites: t.rejectedByWrites.Load(),
		})
	}
	slices.SortFunc(all, func(a, b Stats) int { return strings.Compare(a.Name, b.Name) })
	return all
}
