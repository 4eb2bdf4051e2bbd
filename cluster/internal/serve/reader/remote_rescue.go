package reader

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// rescue is Save without a quorum.
func (s *Server) rescue(ctx context.Context, req *peerv1.SaveRequest, stream *connect.ServerStream[peerv1.SaveResponse]) error {
	r, ok := s.Replicas.Replica(req.GetShardId())
	ofNamespace := req.GetShardId() != api.SystemShard && req.GetNamespaceId() != 0
	if !ok || !ofNamespace && !req.GetProbe() || !s.usable(r) {
		return connect.NewError(connect.CodeNotFound, errNoReplica.Unwrap())
	}
	if req.GetProbe() {
		end, err := r.LogEnd()
		if err != nil {
			return connect.NewError(connect.CodeAborted, err)
		}
		return stream.Send(&peerv1.SaveResponse{LastTerm: end.Term, LastIndex: end.Index})
	}
	out := bufio.NewWriterSize(sender{stream}, chunkBytes)
	if err := s.Rescue(ctx, r, req.GetNamespaceId(), out); err != nil {
		return connect.NewError(connect.CodeAborted, err)
	}
	return out.Flush()
}

// RemoteLogEnd returns the last entry in another node's log of a namespace's shard. It returns an
// api.RefusedError if the node may have a usable replica, but cannot rescue it.
func RemoteLogEnd(ctx context.Context, from *peers.Peer, ns api.Namespace) (end replica.LogEnd, err error) {
	ctx, cancel := context.WithTimeout(ctx, saveWait)
	defer cancel()
	stream, err := from.Replicas().Save(ctx, &peerv1.SaveRequest{ShardId: ns.Shard, NamespaceId: ns.ID, Rescue: true, Probe: true})
	if err != nil {
		return end, err
	}
	defer func() {
		cancel() // Close would read the rest
		_ = stream.Close()
	}()
	if !stream.Receive() {
		return end, explainRescue(from, cmp.Or(stream.Err(), io.ErrUnexpectedEOF))
	}
	return replica.LogEnd{Term: stream.Msg().GetLastTerm(), Index: stream.Msg().GetLastIndex()}, nil
}

// RescueRemote writes a namespace as of the end of another node's log.
func RescueRemote(ctx context.Context, from *peers.Peer, ns api.Namespace, out io.Writer) error {
	_, err := SaveRemote(ctx, from.Name(), from.Replicas(), &peerv1.SaveRequest{ShardId: ns.Shard, NamespaceId: ns.ID, Rescue: true}, out)
	return explainRescue(from, err)
}

// explainRescue turns an error that a node has reported into a rejection, whose text reaches the user.
func explainRescue(from *peers.Peer, err error) error {
	if failure, ok := errors.AsType[*connect.Error](err); ok && failure.Code() == connect.CodeAborted {
		return api.Reject(logv1.Reason_REASON_WRONG_STATE, "the rescue failed on node %s: %s", from.Name(), failure.Message())
	}
	return err
}
