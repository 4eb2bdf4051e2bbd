package repair

import (
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

var _ peerv1connect.RepairServiceHandler = (*Repairer)(nil)

// Quarantine implements RepairService. A replica that was rebuilt since the comparison has no hash of it.
func (r *Repairer) Quarantine(ctx context.Context, req *peerv1.QuarantineRequest) (*peerv1.QuarantineResponse, error) {
	if s, ok := r.Replicas.Replica(req.GetShardId()); ok {
		switch hash, err := s.Hash(ctx, req.GetIndex(), false); {
		case errors.Is(err, replica.ErrQuarantined):
		case err != nil:
			return nil, connect.NewError(connect.CodeUnavailable, err)
		case hash != req.GetMajorityHash():
			s.Quarantine(datadir.Quarantine{Diverged: true, Reason: fmt.Sprintf("its hash at entry %d differs from the majority's", req.GetIndex())})
		}
	}
	return &peerv1.QuarantineResponse{}, nil
}

// Approve implements RepairService. The peer port has verified the caller's name.
func (r *Repairer) Approve(ctx context.Context, req *peerv1.ApproveRequest) (*peerv1.ApproveResponse, error) {
	call, _ := connect.CallInfoForHandlerContext(ctx)
	from := peers.CallerOf(call.RequestHeader())
	if r.Peers.Get(from.Name) == nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New("it is not a member: see `conclave member list`"))
	}
	of, problem := subject{from.Name, api.SystemShard}, from.Name+" has a damaged replica of the system shard and is quarantined; "
	if req.GetReplace() {
		of.shard, problem = datadir.AllShards, from.Name+" has a damaged Raft log and is quarantined; "
	}
	approval, err := r.approve(ctx, from, req, func() error {
		r.notes.set(of, problem+"it is being rebuilt", true)
		return r.takeTurn(ctx, of)
	})
	if err != nil {
		r.notes.set(of, problem+"it cannot be rebuilt yet, because "+err.Error(), false)
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return approval, nil
}

func (r *Repairer) approve(ctx context.Context, from peers.Caller, req *peerv1.ApproveRequest, takeTurn func() error) (*peerv1.ApproveResponse, error) {
	others := r.survey(ctx, subject{from.Name, api.SystemShard})
	sources, err := r.sources(ctx, others, req.GetAnySource() && !req.GetReplace(), req.GetMinIndex())
	if err != nil {
		return nil, err
	}
	if !req.GetReplace() {
		return &peerv1.ApproveResponse{Sources: sources, Minority: !others.majority()}, takeTurn()
	}
	reading, cancel := context.WithTimeout(ctx, maxPause)
	defer cancel()
	if _, err := r.Catalog.LatestTable(reading); err != nil {
		return nil, err
	}
	// A damaged copy of a directory on another machine must not replace the node that has the original.
	node := r.Catalog.Node(from.Name)
	registered := node.GetGeneration() == req.GetGeneration() && node.GetIncarnation() == from.Incarnation
	replaced := node.GetGeneration() == req.GetGeneration()+1 && node.GetIncarnation() == 0
	if !registered && !replaced || node.GetPeerUrl() != from.PeerURL {
		return nil, datadir.Lost(from.Name, "it is not registered with this data directory and peer URL")
	}
	if registered {
		if node, err = r.replace(ctx, node, takeTurn); err != nil {
			return nil, err
		}
	}
	if node.GetGeneration() != req.GetGeneration()+1 {
		return nil, errMembersChanged
	}
	return &peerv1.ApproveResponse{
		Generation: node.GetGeneration(), ReplicaId: node.GetReplicaId(), JoinsAsLearner: node.GetJoinsAsLearner(), Placed: r.Catalog.Placed(),
	}, nil
}

// replace replaces a node if a majority of each of its data shards agrees, and returns its new record.
func (r *Repairer) replace(ctx context.Context, node *logv1.Node, takeTurn func() error) (*logv1.Node, error) {
	if err := r.mayReplace(ctx, node.GetName(), r.Catalog.Shards()[1:]); err != nil {
		return nil, err
	}
	if err := takeTurn(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, maxPause)
	defer cancel()
	return r.Members.Replace(ctx, node.GetName())
}
