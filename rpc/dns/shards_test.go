package dns

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// placedCluster has default in shard 2 on this node, and eu in shard 4, which can fail.
type placedCluster struct {
	*fakeCluster
	remote bool
	// down makes calls of shard 4 time out, and leaderless shows that in the status.
	down, leaderless atomic.Bool
	// heard is set once shard 4 has been read.
	heard atomic.Bool
}

func (p *placedCluster) LocalNamespace(name string) (api.Namespace, bool) {
	ns, ok := p.fakeCluster.LocalNamespace(name)
	ns.Shard = 2 * uint64(ns.ID)
	return ns, ok
}

func (p *placedCluster) Status() cluster.Status {
	eu := api.ShardStatus{Shard: 4, Leader: "b", Remote: p.remote}
	if p.leaderless.Load() {
		eu.Leader = ""
	}
	return cluster.Status{Placed: true, Shards: []api.ShardStatus{{Shard: 1, Leader: "a"}, {Shard: 2, Leader: "a"}, eu}}
}

func (p *placedCluster) Query(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	if shard == 4 && p.down.Load() && (p.remote || !read.Serializable) {
		<-ctx.Done()
		return nil, api.ErrUnavailable
	}
	if shard == 4 {
		p.heard.Store(true)
	}
	return p.fakeCluster.Query(ctx, shard, read, q)
}

func (p *placedCluster) Subscribe(ctx context.Context, shard uint64, filter feed.Filter) (*feed.Subscription, error) {
	if shard == 4 && p.remote && p.down.Load() {
		<-ctx.Done()
		return nil, api.ErrUnavailable
	}
	return p.fakeCluster.Subscribe(ctx, shard, filter)
}

func attachPlaced(t *testing.T, remote bool) (*fixture, *placedCluster) {
	f := detached(t, Config{MaxStale: time.Minute})
	p := &placedCluster{fakeCluster: f.fakeCluster, remote: remote}
	f.put(1, web("10.0.0.1"))
	f.put(2, web("10.0.0.2"))
	f.server.Attach(p, func(_ context.Context, _ string, shard uint64) (Viewer, error) {
		if shard == 4 && !p.heard.Load() {
			return nil, auth.ErrOutdated
		}
		return f.fakeCluster, nil
	})
	synctest.Wait()
	return f, p
}

const euWebA = "web.service.eu.conclave A"

func TestFreshnessIsPerShard(t *testing.T) {
	for _, remote := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f, p := attachPlaced(t, remote)
			f.want(euWebA, "NOERROR, 10.0.0.2")
			p.down.Store(true)
			p.leaderless.Store(true)
			<-time.After(10 * time.Second)
			f.want(euWebA, "NOERROR, 10.0.0.2")
			began := time.Now()
			f.want("other.service.eu.conclave A", map[bool]string{false: "NXDOMAIN", true: "SERVFAIL"}[remote])
			if took := time.Since(began); took > 0 {
				t.Errorf("a query for a shard without a leader took %v", took)
			}
			<-time.After(time.Minute)
			f.want(euWebA, "SERVFAIL")
			f.want(webA, "NOERROR, 10.0.0.1")
			p.down.Store(false)
			p.leaderless.Store(false)
			<-time.After(time.Second)
			f.want(euWebA, "NOERROR, 10.0.0.2")
		})
	}
}

func TestQueriesDuringLeadershipTransfer(t *testing.T) {
	for _, remote := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f, p := attachPlaced(t, remote)
			f.change(func() { f.leaders["db"], f.leader = "10.0.0.9:80", api.ErrNoLeader })
			p.leaderless.Store(true)
			<-time.After(confirmInterval + time.Millisecond)
			f.want(euWebA, "NOERROR, 10.0.0.2")
			f.want("db.election.eu.conclave A", "NOERROR, 10.0.0.9")
			<-time.After(transferGrace)
			f.want("db.election.eu.conclave A", "SERVFAIL")
		})
	}
}

func TestUnreachableShardDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, p := attachPlaced(t, true)
		p.down.Store(true)
		go f.want(euWebA, "SERVFAIL")
		synctest.Wait()
		began := time.Now()
		f.want(webA, "NOERROR, 10.0.0.1")
		if took := time.Since(began); took > 0 {
			t.Errorf("the query took %v", took)
		}
		<-time.After(2 * remoteTimeout)
	})
}
