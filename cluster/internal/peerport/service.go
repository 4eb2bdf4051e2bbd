package peerport

import (
	"context"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/members/failover"
	"github.com/conclavehq/conclave/cluster/internal/members/leadership"
	"github.com/conclavehq/conclave/cluster/internal/members/registration"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/serve/diskspace"
	"github.com/conclavehq/conclave/cluster/internal/serve/reader"
	"github.com/conclavehq/conclave/cluster/internal/serve/router"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

// Node has the components that serve the calls of other nodes.
type Node struct {
	Replicas   *replica.Host
	Catalog    *catalog.Catalog
	Remote     *reader.Server
	Disk       *diskspace.Monitor
	Router     *router.Router
	Leadership *leadership.Transfers
	Failover   *failover.Monitor
	Registrar  *registration.Registrar
	Repairs    peerv1connect.RepairServiceHandler
	// Status returns a new status of this node.
	Status func() *peerv1.StatusResponse
}

// service implements PeerService and FailoverService. Server.servePeer has checked the caller.
type service struct{ node Node }

var _ peerv1connect.PeerServiceHandler = service{}

// Propose implements PeerService.
func (s service) Propose(ctx context.Context, stream *connect.BidiStream[peerv1.ProposeRequest, peerv1.ProposeResponse]) error {
	return s.node.Router.ServeProposals(ctx, stream)
}

// Identify implements PeerService.
func (s service) Identify(ctx context.Context, req *peerv1.IdentifyRequest) (*peerv1.IdentifyResponse, error) {
	return s.node.Registrar.Identify(ctx, req), nil
}

// Poll implements FailoverService.
func (s service) Poll(ctx context.Context, req *peerv1.PollRequest) (*peerv1.PollResponse, error) {
	return s.node.Failover.Respond(ctx, req.GetLeader()), nil
}

// Hash implements PeerService.
func (s service) Hash(ctx context.Context, req *peerv1.HashRequest) (*peerv1.HashResponse, error) {
	r, ok := s.node.Replicas.Replica(req.GetShardId())
	if !ok {
		return nil, connect.NewError(connect.CodeNotFound, api.ErrNoShard)
	}
	hash, err := r.Hash(ctx, req.GetIndex(), req.GetBackground())
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return &peerv1.HashResponse{Ready: true, Hash: hash}, nil
}

// Status implements PeerService.
func (s service) Status(ctx context.Context, req *peerv1.StatusRequest) (*peerv1.StatusResponse, error) {
	if err := s.node.Disk.ServeAlarm(ctx, req); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	response := s.node.Status()
	if r, ok := s.node.Replicas.Replica(req.GetSnapshotShardId()); ok {
		response.SnapshotBytes = r.State().SnapshotBytes()
	}
	return response, nil
}

// TransferLeader implements PeerService.
func (s service) TransferLeader(ctx context.Context, req *peerv1.TransferLeaderRequest) (*peerv1.TransferLeaderResponse, error) {
	r, ok := s.node.Replicas.Replica(req.GetShardId())
	to := &logv1.Node{Name: s.node.Catalog.NameOf(req.GetToReplicaId()), ReplicaId: req.GetToReplicaId()}
	if !ok || to.GetName() == "" || !r.Leads() || req.GetBalance() && !leadership.Movable(r) {
		return nil, connect.NewError(connect.CodeFailedPrecondition, leader.ErrNotApplied)
	}
	if err := s.node.Leadership.Yield(ctx, r, to); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return &peerv1.TransferLeaderResponse{}, nil
}
