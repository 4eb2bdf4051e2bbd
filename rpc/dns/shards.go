package dns

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// With placement, the shards fail independently, so each has its own freshness. A local replica is
// confirmed by a linearizable read. A remote shard is confirmed by its leader's reports, and its
// services are read linearizably.

// shardView is the state of a data shard at the last check.
type shardView struct {
	remote, led bool
	*confirmation
}

// down reports whether the shard has had no leader for longer than a transfer takes.
func (v shardView) down() bool { return !v.led && !recent(v.at.Load()) }

// confirmation is when a shard was last known to be current.
type confirmation struct {
	// at is nil before the first time.
	at      atomic.Pointer[time.Time]
	reading atomic.Bool
}

// shard returns the state of a data shard. It is local and led if the cluster has no placement.
func (f *freshness) shard(id uint64) (view shardView, known bool) {
	views := f.shards.Load()
	if views == nil {
		return shardView{led: true}, true
	}
	view, known = (*views)[id]
	return view, known
}

// checkShard is check for the state of one data shard.
func (f *freshness) checkShard(view shardView) (complete bool, err error) {
	if view.confirmation == nil {
		return true, nil // check covers all shards
	}
	return f.judge(view.at.Load(), func() bool { return !view.led })
}

// oldest returns the greatest age of this node's replicas.
func (f *freshness) oldest() time.Duration {
	oldest, _ := f.age()
	if views := f.shards.Load(); views != nil {
		for _, view := range *views {
			if !view.remote {
				age, _ := f.ageOf(view.at.Load())
				oldest = max(oldest, age)
			}
		}
	}
	return oldest
}

// confirmShards updates the views, and starts a read of each local replica that has none in
// progress. It does nothing without placement.
func (f *freshness) confirmShards(ctx context.Context) {
	f.updating.Lock()
	defer f.updating.Unlock()
	status, now := f.cluster.Status(), time.Now()
	before := f.shards.Load()
	if before == nil && !status.Placed && !slices.ContainsFunc(status.Shards, func(s api.ShardStatus) bool { return s.Remote }) {
		return
	}
	views := make(map[uint64]shardView, len(status.Shards))
	for _, s := range status.Shards {
		if s.Shard == api.SystemShard {
			continue
		}
		view := shardView{remote: s.Remote, led: s.Leader != "", confirmation: new(confirmation)}
		if before == nil {
			view.at.Store(f.confirmed.Load()) // of a read of all shards
		} else if last, known := (*before)[s.Shard]; known {
			view.confirmation = last.confirmation
		}
		switch {
		case !view.led:
		case view.remote:
			view.at.Store(&now)
		case view.reading.CompareAndSwap(false, true):
			f.reads.Go(func() { f.confirmReplica(ctx, s.Shard, view.confirmation) })
		}
		views[s.Shard] = view
	}
	f.shards.Store(&views)
}

func (f *freshness) confirmReplica(ctx context.Context, shard uint64, c *confirmation) {
	defer c.reading.Store(false)
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	if began := time.Now(); f.readShard(ctx, shard) == nil {
		c.at.Store(&began)
	}
}

// catchUp waits until the system shard is current, and without placement all shards.
func (f *freshness) catchUp(ctx context.Context) error {
	if f.shards.Load() == nil {
		return f.cluster.ReadShards(ctx, api.ReadOptions{})
	}
	return f.readShard(ctx, api.SystemShard)
}

func (f *freshness) readShard(ctx context.Context, shard uint64) error {
	_, err := f.cluster.Query(ctx, shard, api.ReadOptions{}, &queryv1.Query{Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}})
	return err
}

// remoteTimeout limits reading a service from other nodes.
const remoteTimeout = time.Second

var errNoShardLeader = errors.New("the namespace's shard has no leader")

// serviceOf returns a service as far as its shard's state allows. complete is as for check.
func (s *source) serviceOf(ctx context.Context, ns api.Namespace, name string) (svc *service, complete bool, err error) {
	view, known := s.freshness.shard(ns.Shard)
	if !known {
		return nil, false, errNotLoaded
	}
	if complete, err = s.freshness.checkShard(view); err != nil {
		return nil, false, err
	}
	if view.remote && !view.led {
		if svc = s.cache.peek(ns, name); svc != nil {
			return svc, complete, nil
		}
		if view.down() { // a read would only hold a worker until it times out
			return nil, false, errNoShardLeader
		}
	}
	svc, err = s.cache.get(ctx, ns, name, view.remote)
	return svc, complete, err
}
