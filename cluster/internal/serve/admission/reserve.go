package admission

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/rs/zerolog"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

const (
	// namespaceReserve and nodeReserve are numbers of slots. A session takes one, and another for each
	// slotBytes of its command. The first assured slots of a namespace do not depend on other namespaces.
	namespaceReserve = 1000
	nodeReserve      = 4 * namespaceReserve
	assured          = 8
	slotBytes        = 512
	// sweepPause is how often ended sessions are looked for. A session counts for at least commitTime, since
	// it may not exist yet.
	sweepPause = time.Second
	commitTime = 2 * time.Second
	// lingers is how long a session counts after its limit has ended, so that bursts do not add up. A new
	// client's session also counts for that long after it began, because the client's record outlives it.
	lingers = 5 * time.Minute
)

// reserve lets workers open sessions at a limit, so that they can drain their queues. It is not a
// part of the limit, because a soft limit can be exceeded by any amount.
type reserve struct {
	exhausted zerolog.Logger
	swept     time.Time // belongs to the caller of sweep

	mu    sync.Mutex // protects what follows
	taken map[occupant]*admitted
	count map[uint32]int
	total int
}

// occupant is a session.
type occupant struct {
	namespace uint32
	lease     int64
}

type admitted struct {
	to    Shard
	slots int
	// It counts at least until the time until. limited is when its namespace was last at a limit.
	until, limited time.Time
}

// take reports whether there is capacity for a command's session. It is idempotent.
func (r *reserve) take(to Shard, command *logv1.Command, now time.Time) bool {
	s := occupant{namespace: command.GetNamespaceId(), lease: command.GetGrantLease().GetLeaseId()}
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.taken[s]; ok {
		return true
	}
	a := &admitted{to: to, slots: 1 + command.SizeVT()/slotBytes, until: now.Add(commitTime), limited: now}
	if command.GetRequestId().GetSequence() == 1 {
		a.until = now.Add(lingers)
	}
	if count := r.count[s.namespace] + a.slots; count > namespaceReserve || count > assured && r.total+a.slots > nodeReserve {
		r.exhausted.Warn().Uint32("namespace_id", s.namespace).Msg("rejecting sessions, because their reserve at a limit is used up: stop clients that do not drain the namespace")
		return false
	}
	if r.taken == nil {
		r.taken, r.count = make(map[occupant]*admitted), make(map[uint32]int)
	}
	r.taken[s] = a
	r.count[s.namespace] += a.slots
	r.total += a.slots
	return true
}

// sweep frees the occupants that have ended, or whose namespace is no longer at a limit.
func (r *reserve) sweep(ctx context.Context, atLimit func(shard uint64, namespace uint32) bool, now time.Time) {
	if now.Sub(r.swept) < sweepPause {
		return
	}
	r.swept = now
	r.mu.Lock()
	all := maps.Clone(r.taken)
	r.mu.Unlock()
	for s, a := range all {
		if atLimit(a.to.Shard(), s.namespace) {
			a.limited = now
		}
		if now.After(a.until) && (now.Sub(a.limited) > lingers || !s.lives(ctx, a.to)) {
			r.free(s)
		}
	}
}

func (r *reserve) free(s occupant) {
	r.mu.Lock()
	defer r.mu.Unlock()
	slots := r.taken[s].slots
	delete(r.taken, s)
	r.total -= slots
	if r.count[s.namespace] -= slots; r.count[s.namespace] == 0 {
		delete(r.count, s.namespace)
	}
}

// lives reports whether a replica has the session. One that has moved away has none.
func (s occupant) lives(ctx context.Context, in Shard) bool {
	answer, err := in.State().Query(ctx, &queryv1.Query{NamespaceId: s.namespace, Body: &queryv1.Query_GetLease{GetLease: &queryv1.GetLease{LeaseId: s.lease}}})
	return err == nil && answer.GetRefusal() == nil
}
