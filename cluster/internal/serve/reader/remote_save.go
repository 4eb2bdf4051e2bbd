package reader

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// errSaveFailed means that a node has an up-to-date replica, but could not write the snapshot.
var errSaveFailed = errors.New("could not write the snapshot")

// Save implements ReplicaService.
func (s *Server) Save(ctx context.Context, req *peerv1.SaveRequest, stream *connect.ServerStream[peerv1.SaveResponse]) error {
	// A node that was rolled back too late may rebuild its state before it learns of the finalization (promise S4).
	if active := s.Format(); !req.GetProbe() && req.GetFormat() < active {
		return connect.NewError(connect.CodeAborted, fmt.Errorf("the state has command format %d, which the requesting node does not support: upgrade that node", active))
	}
	if req.GetRescue() {
		return s.rescue(ctx, req, stream)
	}
	r, err := s.open(ctx, req.GetShardId(), 0, req.GetStale())
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(sender{stream}, chunkBytes)
	if err := saveFrom(ctx, r, req, out); err != nil {
		return connect.NewError(connect.CodeAborted, err)
	}
	return out.Flush()
}

// saveFrom writes the requested snapshot from a replica on this node. It must not wait for a quorum, which
// may return only when the replica that requests the snapshot is rebuilt.
func saveFrom(ctx context.Context, r *replica.Replica, req *peerv1.SaveRequest, out io.Writer) error {
	if req.GetNamespaceId() == 0 {
		return r.Save(ctx, out)
	}
	return r.SaveNamespace(ctx, req.GetNamespaceId(), req.GetFromRevision(), out)
}

type sender struct {
	stream *connect.ServerStream[peerv1.SaveResponse]
}

// Write implements io.Writer.
func (s sender) Write(data []byte) (int, error) {
	for chunk := range slices.Chunk(data, chunkBytes) {
		if err := s.stream.Send(&peerv1.SaveResponse{Data: chunk}); err != nil {
			return 0, err
		}
	}
	return len(data), nil
}

// SaveRemote writes a snapshot from another node. After an error, began reports whether anything was written.
func SaveRemote(ctx context.Context, name string, from peerv1connect.ReplicaServiceClient, req *peerv1.SaveRequest, out io.Writer) (began bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	req.Format = entry.Format
	stream, err := from.Save(ctx, req)
	if err != nil {
		return false, err
	}
	defer func() {
		cancel() // Close would read the rest
		_ = stream.Close()
	}()
	for ; stream.Receive(); began = true {
		if _, err := out.Write(stream.Msg().GetData()); err != nil {
			return true, err
		}
	}
	switch err := stream.Err(); {
	case connect.CodeOf(err) == connect.CodeAborted:
		return began, fmt.Errorf("%w: node %s %w: %w", api.ErrUnavailable, name, errSaveFailed, err)
	case err != nil:
		return began, fmt.Errorf("%w: node %s did not send the snapshot: %w", api.ErrUnavailable, name, err)
	}
	return began, nil
}
