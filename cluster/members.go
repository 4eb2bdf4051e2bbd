package cluster

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Status returns this node's view of itself and its shards, without asking other nodes.
func (c *Cluster) Status() Status {
	status := Status{
		Name: c.id.Name, ClusterID: c.id.ClusterID, ReplicaID: c.id.ReplicaID,
		Version: c.cfg.Version, Members: c.directory.records(), NoSpace: c.room.shortNodes(),
		Successor: c.successor.Load(), KeyHistory: c.KeyHistory(),
		Unstarted: c.directory.unstarted(), Conflicts: c.conflicts.list(time.Now()),
	}
	for _, id := range c.id.shards() {
		s := c.shards[id]
		info, _ := s.leader()
		s.mu.Lock()
		elections := s.mu.elections
		s.mu.Unlock()
		status.Shards = append(status.Shards, ShardStatus{
			Elections: elections,
			Shard:     id, Applied: s.machine.Applied(), Term: info.Term, Epoch: s.machine.Epoch(),
			Leader: c.directory.nameOf(info.LeaderID), IsLeader: info.LeaderID == s.replica,
		})
	}
	return status
}

// WithUnstarted returns the registered nodes and those unstarted founders that are not among them,
// by name.
func WithUnstarted(registered, unstarted []*logv1.Node) []*logv1.Node {
	nodes := slices.Concat(registered, unstarted)
	slices.SortStableFunc(nodes, func(a, b *logv1.Node) int { return strings.Compare(a.GetName(), b.GetName()) })
	return slices.CompactFunc(nodes, func(a, b *logv1.Node) bool { return a.GetName() == b.GetName() })
}

// Members returns the members, by name, each with its current status.
func (c *Cluster) Members(ctx context.Context) ([]Member, error) {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	answer, err := c.Query(ctx, systemShard, ReadOptions{},
		&queryv1.Query{Body: &queryv1.Query_ListNodes{ListNodes: &queryv1.ListNodes{}}})
	if err != nil {
		return nil, err
	}
	nodes := WithUnstarted(answer.GetListNodes().GetNodes(), c.directory.unstarted())
	members := make([]Member, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		members[i].Node = node
		asking.Go(func() {
			shards, err := c.statusOf(ctx, node.GetName())
			members[i].Shards, members[i].Reachable = shards, err == nil
		})
	}
	asking.Wait()
	return members, nil
}

// statusOf returns a node's view of its replicas.
func (c *Cluster) statusOf(ctx context.Context, name string) ([]ShardStatus, error) {
	if name == c.id.Name {
		return c.Status().Shards, nil
	}
	p := c.peer(name)
	if p == nil {
		return nil, ErrUnavailable
	}
	answer, err := c.ask(ctx, p, &peerv1.StatusRequest{})
	if err != nil {
		return nil, err
	}
	shards := make([]ShardStatus, 0, len(answer.GetShards()))
	for _, s := range answer.GetShards() {
		shards = append(shards, ShardStatus{
			Shard: s.GetShardId(), Applied: s.GetAppliedIndex(), Term: s.GetTerm(),
			Leader: c.directory.nameOf(s.GetLeaderReplicaId()), IsLeader: s.GetIsLeader(),
		})
	}
	return shards, nil
}
