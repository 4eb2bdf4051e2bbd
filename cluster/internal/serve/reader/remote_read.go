package reader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// errRejected means that a node does not understand a query, so a retry there does not help.
var errRejected = errors.New("a node with a replica of the shard runs a version that does not support this request; finish upgrading the nodes")

// Read implements ReplicaService.
func (s *Server) Read(ctx context.Context, stream *connect.BidiStream[peerv1.ReadRequest, peerv1.ReadResponse]) error {
	for {
		req, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = s.read(ctx, req, stream.Send)
		}
		if err != nil {
			return err
		}
	}
}

func (s *Server) read(ctx context.Context, req *peerv1.ReadRequest, send func(*peerv1.ReadResponse) error) error {
	queries := make([]*queryv1.Query, len(req.GetQueries()))
	for i, encoded := range req.GetQueries() {
		// An ignored field, such as the names that the caller may see, could disclose data.
		if queries[i] = new(queryv1.Query); queries[i].UnmarshalVT(encoded) != nil || api.HasUnknown(queries[i].ProtoReflect()) {
			return connect.NewError(connect.CodeInvalidArgument, errRejected)
		}
	}
	if api.HasUnknown(req.ProtoReflect()) {
		return connect.NewError(connect.CodeInvalidArgument, errRejected)
	}
	r, err := s.open(ctx, req.GetShardId(), req.GetMinIndex(), req.GetSerializable())
	if err != nil {
		return err
	}
	out, last := &list{}, &peerv1.ReadResponse{}
	if req.GetHistory() != nil {
		last.History, err = readHistory(r, req.GetHistory(), out)
	} else {
		err = r.State().QueryAll(ctx, queries, func(_ int, answer *queryv1.Answer) { out.add(answer) })
	}
	if err = cmp.Or(err, out.err); err != nil {
		return connect.NewError(connect.CodeUnavailable, err)
	}
	last.Position = encodePosition(r)
	for last.Data = out.data; len(last.Data) > chunkBytes; last.Data = last.Data[chunkBytes:] {
		if err := send(&peerv1.ReadResponse{Data: last.Data[:chunkBytes]}); err != nil {
			return err
		}
	}
	return send(last)
}

func readHistory(r *replica.Replica, req *peerv1.HistoryRequest, out *list) (*peerv1.HistoryResult, error) {
	_, history := r.Feed()
	var part feed.Changes
	var err error
	watch := feed.WatchRequest{Namespace: req.GetNamespaceId(), Key: req.GetKey(), RangeEnd: req.GetRangeEnd(), PrevKV: req.GetPrevious()}
	switch {
	case req.GetHeadOnly():
		part.Head, err = history.Head(watch.Namespace)
	case req.GetInParts():
		part, err = history.ChangesInParts(watch, req.GetFromRevision(), req.GetNumber())
	default:
		part, err = history.Changes(watch, req.GetFromRevision())
	}
	if compacted, ok := errors.AsType[*feed.CompactedError](err); ok {
		return &peerv1.HistoryResult{Compacted: compacted.Revision}, nil
	}
	if errors.Is(err, feed.ErrNamespaceDropped) {
		return &peerv1.HistoryResult{Dropped: true}, nil
	}
	for _, event := range part.Events {
		out.add(event)
	}
	return &peerv1.HistoryResult{Through: part.Through, Head: part.Head, Rest: part.Rest}, err
}

// list encodes messages as ReadResponse.data has them.
type list struct {
	data []byte
	err  error
}

func (l *list) add(m interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
}) {
	size := m.SizeVT()
	l.data = slices.Grow(protowire.AppendVarint(l.data, uint64(size)), size)
	l.data = l.data[:len(l.data)+size]
	_, err := m.MarshalToSizedBufferVT(l.data[len(l.data)-size:])
	l.err = cmp.Or(l.err, err)
}

// Response is the complete response to a read.
type Response struct {
	Position *peerv1.Position
	history  *peerv1.HistoryResult
	data     []byte
}

// readRemote sends a request to a node and receives the whole response.
func readRemote(ctx context.Context, from *peers.Peer, req *peerv1.ReadRequest) (Response, error) {
	var response Response
	err := from.Read(ctx, req, func(part *peerv1.ReadResponse) {
		if response.data == nil {
			response.data = part.GetData()
		} else {
			response.data = append(response.data, part.GetData()...)
		}
		response.Position, response.history = part.GetPosition(), part.GetHistory()
	})
	switch {
	case connect.CodeOf(err) == connect.CodeInvalidArgument && strings.Contains(err.Error(), errRejected.Error()):
		return Response{}, errRejected
	case err != nil:
		return Response{}, err
	}
	return response, nil
}

// Answers returns the answers to the count queries of the request.
func (r Response) Answers(count int) ([]*queryv1.Answer, error) {
	answers, err := decodeList[queryv1.Answer](r.data)
	if err == nil && len(answers) != count {
		err = fmt.Errorf("a node sent %d answers to %d queries", len(answers), count)
	}
	return answers, err
}

// Changes returns the result of a request for the history, with the errors of feed.History.
func (r Response) Changes() (feed.Changes, error) {
	switch {
	case r.history.GetDropped():
		return feed.Changes{}, feed.ErrNamespaceDropped
	case r.history.GetCompacted() != 0:
		return feed.Changes{}, &feed.CompactedError{Revision: r.history.GetCompacted()}
	}
	events, err := decodeList[queryv1.KVEvent](r.data)
	return feed.Changes{Events: events, Through: r.history.GetThrough(), Head: r.history.GetHead(), Rest: r.history.GetRest()}, err
}

func decodeList[T any, P interface {
	*T
	UnmarshalVT([]byte) error
}](data []byte) (all []*T, err error) {
	for len(data) > 0 {
		encoded, n := protowire.ConsumeBytes(data)
		if n < 0 {
			return nil, protowire.ParseError(n)
		}
		m := new(T)
		if err := P(m).UnmarshalVT(encoded); err != nil {
			return nil, err
		}
		all, data = append(all, m), data[n:]
	}
	return all, nil
}
