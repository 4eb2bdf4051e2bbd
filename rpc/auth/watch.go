package auth

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// readTimeout is how long changes wait for the table when their shard has heard of later rights.
// The node is cut off from the system shard if that takes longer.
const readTimeout = 2 * time.Second

// Watch begins a watch of keys that the caller may read. When rights change, it is decided
// anew before the next change is told.
func (g *Guard) Watch(ctx context.Context, shard uint64, req feed.WatchRequest) (*feed.Watcher, error) {
	admit, err := g.follow(ctx, shard, req.Namespace, entry.Need{
		Right: logv1.Right_RIGHT_READ, Thing: logv1.Thing_THING_KEY, Name: req.Key, RangeEnd: req.RangeEnd,
	})
	if err != nil {
		return nil, err
	}
	req.Admit = admit
	return g.cluster.Watch(ctx, shard, req)
}

// Subscribe subscribes to events about what the caller may read, like Watch.
func (g *Guard) Subscribe(ctx context.Context, shard uint64, filter feed.Filter) (*feed.Subscription, error) {
	need := entry.Need{Right: logv1.Right_RIGHT_READ, RangeEnd: []byte{0}}
	namespace, of, name := filter.About()
	switch of {
	case feed.AboutMutex:
		need.Thing = logv1.Thing_THING_MUTEX
	case feed.AboutElection:
		need.Thing = logv1.Thing_THING_ELECTION
	case feed.AboutService:
		need.Thing = logv1.Thing_THING_SERVICE
	case feed.AboutQueue:
		need.Thing = logv1.Thing_THING_QUEUE
	case feed.AboutGroup:
		need.Thing = logv1.Thing_THING_PARTITION
	case feed.AboutSession: // the caller's own, whose number only its owner was told
		need.Right = logv1.Right_RIGHT_USER
	default:
		need.Right = logv1.Right_RIGHT_NOBODY
	}
	if name != "" {
		need.Name, need.RangeEnd = []byte(name), nil
	}
	admit, err := g.follow(ctx, shard, namespace, need)
	if err != nil {
		return nil, err
	}
	sub, err := g.cluster.Subscribe(ctx, shard, filter)
	if err == nil {
		sub.Admit(admit)
	}
	return sub, err
}

// follow decides whether the caller may follow what a need is for. It returns a function that
// decides again if rights were taken away meanwhile, or a strict token has expired.
func (g *Guard) follow(ctx context.Context, shard uint64, namespace uint32, need entry.Need) (admit func() error, err error) {
	decision := func(t *table) *logv1.Refusal {
		_, refusal := t.allow(ctx, namespace, func(found func(entry.Need)) { found(need) })
		return refusal
	}
	t, refusal := g.decide(ctx, decision)
	if refusal != nil {
		return nil, &api.RefusedError{Refusal: refusal}
	}
	by := callerOf(ctx)
	var decided atomic.Pointer[table]
	decided.Store(t)
	return func() error {
		floor := g.cluster.Floor(shard)
		if !decided.Load().behind(floor) && !by.expired() {
			return nil
		}
		now := g.table.Load()
		if now.behind(floor) {
			waiting, cancel := context.WithTimeout(context.WithoutCancel(ctx), readTimeout)
			defer cancel()
			var err error
			if now, err = g.latest(waiting); err != nil {
				// The client may continue at another node. The timeout is not the caller's, so it is not wrapped.
				return fmt.Errorf("%w: cannot read the latest permissions: %v", api.ErrUnavailable, err)
			}
		}
		if refusal := decision(now); refusal != nil {
			g.refused(ctx, now, refusal)
			return &api.RefusedError{Refusal: refusal}
		}
		decided.Store(now)
		return nil
	}, nil
}
