package admission

import (
	"context"
	"maps"
	"sync"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

const (
	// namespaceReserve and nodeReserve limit the live sessions that this node has admitted beyond a limit.
	namespaceReserve = 1000
	nodeReserve      = 4 * namespaceReserve
	// sweepPause is how often ended sessions are looked for. A session counts for at least commitTime, since
	// it may not exist yet.
	sweepPause = time.Second
	commitTime = 2 * time.Second
)

// reserve lets workers open sessions at a limit, so that they can drain their queues. It counts sessions
// rather than bytes, because a soft limit can be exceeded by any amount.
type reserve struct {
	swept time.Time // belongs to the caller of sweep

	mu    sync.Mutex // protects what follows
	taken map[session]admitted
	count map[uint32]int
}

type session struct {
	namespace uint32
	lease     int64
}

type admitted struct {
	to Shard
	at time.Time
}

// take reports whether there is room for a command's session. It is idempotent.
func (r *reserve) take(to Shard, command *logv1.Command, now time.Time) bool {
	s := session{command.GetNamespaceId(), command.GetGrantLease().GetLeaseId()}
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.taken[s]; ok {
		return true
	}
	if len(r.taken) >= nodeReserve || r.count[s.namespace] >= namespaceReserve {
		return false
	}
	if r.taken == nil {
		r.taken, r.count = make(map[session]admitted), make(map[uint32]int)
	}
	r.taken[s] = admitted{to, now}
	r.count[s.namespace]++
	return true
}

// sweep frees the sessions that have ended, or whose namespace is no longer at a limit.
func (r *reserve) sweep(ctx context.Context, atLimit func(shard uint64, namespace uint32) bool, now time.Time) {
	if now.Sub(r.swept) < sweepPause {
		return
	}
	r.swept = now
	r.mu.Lock()
	all := maps.Clone(r.taken)
	r.mu.Unlock()
	for s, a := range all {
		if now.Sub(a.at) >= commitTime && !(atLimit(a.to.Shard(), s.namespace) && s.lives(ctx, a.to)) {
			r.free(s)
		}
	}
}

func (r *reserve) free(s session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.taken, s)
	if r.count[s.namespace]--; r.count[s.namespace] == 0 {
		delete(r.count, s.namespace)
	}
}

// lives reports whether a replica has the session. One that has moved away has none.
func (s session) lives(ctx context.Context, in Shard) bool {
	answer, err := in.State().Query(ctx, &queryv1.Query{NamespaceId: s.namespace, Body: &queryv1.Query_GetLease{GetLease: &queryv1.GetLease{LeaseId: s.lease}}})
	return err == nil && answer.GetRefusal() == nil
}
