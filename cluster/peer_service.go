package cluster

import (
	"context"
	"slices"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/leader"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

// peerServer serves other nodes on the peer port. peerHandler has checked the caller.
type peerServer struct {
	cluster *Cluster
}

var _ peerv1connect.PeerServiceHandler = (*peerServer)(nil)

// Identify implements PeerService. A node of another cluster only gets this node's name
// and cluster ID.
func (p *peerServer) Identify(ctx context.Context, req *peerv1.IdentifyRequest) (*peerv1.IdentifyResponse, error) {
	c := p.cluster
	answer := &peerv1.IdentifyResponse{
		ClusterId: c.id.ClusterID, FormerClusterId: c.id.Former, Name: c.id.Name,
		SameToken: req.GetTokenId() == clusterID(c.id.Token, nil),
	}
	if req.GetClusterId() != c.id.ClusterID && !answer.GetSameToken() {
		return answer, nil
	}
	answer.Self = &peerv1.IdentifiedNode{Name: c.id.Name, Generation: c.id.Generation, Incarnation: c.id.Incarnation}
	answer.Format, answer.DataShards, answer.Founders = c.format, c.id.DataShards, c.id.Members
	node := c.directory.node(req.GetName())
	if node == nil {
		node = c.nameNewcomer(ctx, req)
	}
	for _, node := range c.directory.records() {
		answer.Nodes = append(answer.Nodes, &peerv1.IdentifiedNode{
			Name: node.GetName(), Generation: node.GetGeneration(), Incarnation: node.GetIncarnation(), PeerUrl: node.GetPeerUrl(),
		})
	}
	if node == nil {
		if former := c.directory.removed(req.GetName()); former != nil {
			answer.Removed, answer.RemovedGeneration = true, former.GetGeneration()
		} else if slices.Contains(c.id.Members, req.GetName()) {
			answer.Awaited, answer.FounderUrl = true, c.directory.founder(req.GetName()).GetPeerUrl()
		}
		return answer, nil
	}
	answer.Known = true
	answer.Incarnation = node.GetIncarnation()
	answer.Generation = node.GetGeneration()
	answer.ReplicaId = node.GetReplicaId()
	answer.MustJoin = node.GetIncarnation() == 0
	answer.JoinsAsLearner = node.GetJoinsAsLearner()
	return answer, nil
}

// nameNewcomer gives the name in a request to the node that was added without one at its
// URL, and returns that node, nil if there is none. If several nodes try to, one succeeds.
func (c *Cluster) nameNewcomer(ctx context.Context, req *peerv1.IdentifyRequest) *logv1.Node {
	place := c.directory.unnamedAt(req.GetPeerUrl())
	if place == "" || req.GetName() == "" || unnamed(req.GetName()) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	result, _ := c.proposeSystem(ctx, &logv1.Command{Body: &logv1.Command_UpdateNode{
		UpdateNode: &logv1.UpdateNode{Name: place, NewName: req.GetName()},
	}})
	if c.shards[systemShard].machine.WaitApplied(ctx, result.GetIndex()) != nil || c.directory.load(ctx) != nil {
		return nil
	}
	return c.directory.node(req.GetName())
}

// Hash implements PeerService.
func (p *peerServer) Hash(ctx context.Context, req *peerv1.HashRequest) (*peerv1.HashResponse, error) {
	s := p.cluster.shards[req.GetShardId()]
	if s == nil {
		return nil, connect.NewError(connect.CodeNotFound, ErrNoShard)
	}
	hash, err := s.hash(ctx, req.GetIndex())
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return &peerv1.HashResponse{Ready: true, Hash: hash}, nil
}

// Status implements PeerService.
func (p *peerServer) Status(ctx context.Context, req *peerv1.StatusRequest) (*peerv1.StatusResponse, error) {
	c := p.cluster
	if err := c.serveRoom(ctx, req); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	own := c.DiskRoom()
	answer := &peerv1.StatusResponse{Name: c.id.Name, Version: c.cfg.Version, NoSpace: own.Short, EtcdUrls: c.cfg.EtcdURLs}
	if spare, watched := own.spare(); watched {
		answer.SpareBytes = &spare
	}
	if s := c.shards[req.GetSnapshotShardId()]; s != nil {
		answer.SnapshotBytes = s.machine.SnapshotBytes()
	}
	for _, id := range c.id.shards() {
		s := c.shards[id]
		info, _ := s.leader()
		answer.Shards = append(answer.Shards, &peerv1.ShardStatus{
			ShardId: id, AppliedIndex: s.machine.Applied(), Term: info.Term,
			LeaderReplicaId: info.LeaderID, IsLeader: info.LeaderID == s.replica,
		})
	}
	return answer, nil
}

// TransferLeader implements PeerService.
func (p *peerServer) TransferLeader(ctx context.Context, req *peerv1.TransferLeaderRequest) (*peerv1.TransferLeaderResponse, error) {
	c := p.cluster
	s := c.shards[req.GetShardId()]
	to := c.directory.node(c.directory.nameOf(req.GetToReplicaId()))
	if s == nil || to == nil || !s.leads() {
		return nil, connect.NewError(connect.CodeFailedPrecondition, leader.ErrNotApplied)
	}
	if err := c.yield(ctx, s, to); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return &peerv1.TransferLeaderResponse{}, nil
}
