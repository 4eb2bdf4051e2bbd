package reader

import (
	"context"
	"errors"
	"io"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/api/condition"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

// chunkBytes is the size of a message that has a part of a larger response.
const chunkBytes = 1 << 20

// Server implements ReplicaService. The peer port has checked the caller.
type Server struct {
	Replicas        *replica.Host
	ElectionTimeout time.Duration
	// Stopping is done when the node begins to reject calls.
	Stopping context.Context
	// Stale reports whether this node cannot confirm that its replica of a shard is current.
	Stale func(shard uint64) bool
	// Condition returns this node's condition.
	Condition func() condition.Condition
	// Format returns the active command format.
	Format func() uint32
	// Rescue writes a namespace as of the end of a replica's log.
	Rescue func(ctx context.Context, r *replica.Replica, namespace uint32, out io.Writer) error
}

var _ peerv1connect.ReplicaServiceHandler = (*Server)(nil)

var errNoReplica = connect.NewError(connect.CodeFailedPrecondition, errors.New("this node has no usable replica of the shard"))

// usable reports whether other nodes may read a replica. One that leads is complete in any role.
func (s *Server) usable(r *replica.Replica) bool {
	return s.Stopping.Err() == nil && !r.Closed() && r.Quarantined() == nil && (r.Serving() || r.Leads())
}

// open returns a usable replica that has applied an index and, unless serializable is set, everything
// that was acknowledged. It gives up soon, because another replica may do better.
func (s *Server) open(ctx context.Context, shard, index uint64, serializable bool) (*replica.Replica, error) {
	r, ok := s.Replicas.Replica(shard)
	if !ok || !s.usable(r) {
		return nil, errNoReplica
	}
	ctx, cancel := context.WithTimeout(ctx, 2*s.ElectionTimeout)
	defer cancel()
	if !serializable && r.CatchUp(ctx) != nil || r.State().WaitApplied(ctx, index) != nil {
		return nil, errNoReplica
	}
	return r, nil
}

// Pin implements ReplicaService.
func (s *Server) Pin(_ context.Context, req *peerv1.PinRequest) (*peerv1.PinResponse, error) {
	r, ok := s.Replicas.Replica(req.GetShardId())
	if !ok {
		return nil, errNoReplica
	}
	r.Pin()
	return &peerv1.PinResponse{}, nil
}

func encodePosition(r *replica.Replica) *peerv1.Position {
	p := r.Position()
	info, _ := r.Leadership()
	return &peerv1.Position{Index: p.Index, Floor: p.Floor, AuthDisabled: p.AuthDisabled, LeaderReplicaId: info.Leader, Term: info.Term}
}

func decodePosition(p *peerv1.Position) replica.Position {
	return replica.Position{Index: p.GetIndex(), Floor: p.GetFloor(), AuthDisabled: p.GetAuthDisabled()}
}
