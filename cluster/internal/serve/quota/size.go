package quota

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

const (
	// sizeGrace is how long a namespace may exceed its quota before writes are rejected. A reclaim
	// runs meanwhile, because replaced records and uncompressed writes in memory count until then.
	sizeGrace = 500 * time.Millisecond
	// A reclaim is followed by a pause of reclaimShare times its duration, up to maxReclaimPause.
	reclaimShare    = 10
	maxReclaimPause = 30 * time.Second
	// While a namespace does not change, the pause doubles from minIdlePause to maxIdlePause. Those
	// reclaims free what a compaction in steps or a long read still held.
	minIdlePause = 500 * time.Millisecond
	maxIdlePause = 5 * time.Minute
)

// size is a namespace's size on this node's replica.
type size struct {
	used     atomic.Int64
	measured atomic.Bool
	// exceeded is set once used has been above the quota for sizeGrace, since above.
	exceeded atomic.Bool
	above    time.Time // belongs to Run
	// admitted is what this node has admitted as the leader, and used may lack. That includes the commands of the
	// round before the last measurement, which may still have been in flight; carried is their part, and belongs to Run.
	admitted atomic.Int64
	carried  int64
	// coordination is the size of the namespace's locks, terms and instances.
	coordination atomic.Int64
	// settled is the least size since the last reclaim, and so has no deleted records.
	settled atomic.Int64
	fullAt  Watermark
	// wanted has the last rejected jobs, until they would fit.
	wanted atomic.Pointer[rejection]

	// reclaiming is held from the decision to reclaim until the end. It protects what follows.
	reclaiming sync.Mutex
	// ended and took describe the last reclaim, and revisions the namespace at its start.
	ended     time.Time
	took      time.Duration
	revisions [2]int64
	idlePause time.Duration
}

func (s *size) estimate() int64 { return s.used.Load() + s.admitted.Load() }

// measure measures the tenants that are due. local is nil if the node has no replica.
func (s *shard) measure(ctx context.Context, local *replica.Replica, reclaims *sync.WaitGroup) {
	var state replica.State
	if s.setReplica(local); local != nil {
		state = local.State()
	}
	for id, t := range s.takeDue(state) {
		if t.measure(ctx, local, reclaims) {
			s.markDue(id)
		}
	}
}

// measure updates a tenant's size, and starts a reclaim if one is due. It reports whether to measure
// again even without a change: while the size is unknown, commands may be in flight, or jobs do not fit.
func (t *Tenant) measure(ctx context.Context, local *replica.Replica, reclaims *sync.WaitGroup) (again bool) {
	ns := t.record.Load()
	admitted := t.size.admitted.Load()
	usage := usageOf(ctx, local, ns.GetId())
	t.size.measured.Store(usage != nil)
	limit, rejected := ns.GetQuota().GetMaxBytes(), t.size.exceeded.Load()
	t.size.observe(usage.GetBytes(), limit, time.Now())
	t.size.admitted.Add(-t.size.carried)
	t.size.carried = admitted - t.size.carried
	t.size.coordination.Store(usage.GetCoordinationBytes())
	if t.JobSpace(0) != Full {
		t.size.fullAt.Clear()
	}
	if near(usage.GetBytes(), limit) {
		t.monitor.alarmed.LoadOrStore(t, nil)
	}
	if !rejected && t.size.exceeded.Load() {
		local.Log().Warn().Str("namespace", ns.GetName()).Int64("used_bytes", usage.GetBytes()).Int64("max_bytes", limit).
			Msg("the namespace is over its size quota, so new jobs and keys are rejected")
	}
	if !t.exceeds(usage.GetBytes()+t.wantedBytes(), jobPercent[High]) {
		t.size.wanted.Store(nil)
		return local != nil && usage == nil || t.size.carried > 0
	}
	if local != nil && t.size.reclaiming.TryLock() {
		reclaims.Go(func() {
			defer t.size.reclaiming.Unlock()
			if t.size.reclaimIfDue(ctx, local, ns.GetId()) {
				t.size.settled.Store(usageOf(ctx, local, ns.GetId()).GetBytes())
			}
		})
	}
	return true
}

// usageOf returns nil if the size is unknown: without a replica, and after an error or a rejection, as during a restore.
func usageOf(ctx context.Context, local *replica.Replica, namespace uint32) *queryv1.GetUsageResult {
	if local == nil {
		return nil
	}
	answer, _ := local.State().Query(ctx, &queryv1.Query{NamespaceId: namespace, Body: &queryv1.Query_GetUsage{GetUsage: &queryv1.GetUsage{}}})
	return answer.GetGetUsage()
}

// observe records a measurement, and reports whether it is above the limit, which may be 0.
func (s *size) observe(used, limit int64, now time.Time) bool {
	s.used.Store(used)
	if settled := s.settled.Load(); used < settled {
		s.settled.CompareAndSwap(settled, used)
	}
	above := limit > 0 && used > limit
	if !above {
		s.above = time.Time{}
	} else if s.above.IsZero() {
		s.above = now
	}
	s.exceeded.Store(above && now.Sub(s.above) >= sizeGrace)
	return above
}

// reclaimIfDue frees the space of deleted records. Pebble would only do so after further writes,
// which are rejected. It reports whether it has tried.
func (s *size) reclaimIfDue(ctx context.Context, local *replica.Replica, namespace uint32) bool {
	if time.Since(s.ended) < min(reclaimShare*s.took, maxReclaimPause) {
		return false
	}
	answer, err := local.State().Query(ctx, &queryv1.Query{NamespaceId: namespace, Body: &queryv1.Query_GetStatus{GetStatus: &queryv1.GetStatus{}}})
	if err != nil {
		return false // the replica is closing
	}
	switch revisions := [2]int64{answer.GetRevision(), answer.GetGetStatus().GetCompactedRevision()}; {
	case revisions != s.revisions:
		s.revisions, s.idlePause = revisions, minIdlePause
	case time.Since(s.ended) < s.idlePause:
		return false
	default:
		s.idlePause = min(max(2*s.idlePause, minIdlePause), maxIdlePause)
	}
	began := time.Now()
	if err := local.State().ReclaimNamespace(ctx, namespace); err != nil && ctx.Err() == nil {
		local.Log().Debug().Err(err).Uint32("namespace", namespace).Msg("cannot free the space of deleted records yet")
	}
	s.ended, s.took = time.Now(), time.Since(began)
	return true
}
