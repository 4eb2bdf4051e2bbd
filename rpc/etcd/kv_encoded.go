package etcd

import (
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	protobuf "google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/format/kvpage"
	"github.com/conclavehq/conclave/internal/net/shape"
)

// encodedRange is the response to a Range whose keys the state machine has encoded.
type encodedRange struct {
	// rest has the other fields, and the keys if the state machine had to sort them.
	rest   *pb.RangeResponse
	chunks [][]byte
}

// encodable reports whether a read can return several keys, and returns them as they are read.
func encodable(req *pb.RangeRequest) bool {
	return len(req.GetRangeEnd()) > 0 && !req.GetCountOnly() && req.GetLimit() != 1 && !cutEarly(req)
}

// rangeEncoded is Range for grpc-go. Only codec can marshal the response.
func (s *Server) rangeEncoded(ctx context.Context, req *pb.RangeRequest) (any, error) {
	rest, chunks, err := s.readRange(ctx, req, true)
	if err != nil {
		return nil, err
	}
	return &encodedRange{rest: rest, chunks: chunks}, nil
}

// codec is grpc-go's protobuf codec, extended by encodedRange. It counts the bytes.
type codec struct {
	encoding.CodecV2
	metrics *metrics
	limit   shape.Limit
}

func newCodec(m *metrics, limit shape.Limit) codec {
	return codec{encoding.GetCodecV2(proto.Name), m, limit}
}

// Unmarshal decodes a message.
func (c codec) Unmarshal(data mem.BufferSlice, message any) error {
	c.metrics.received.Add(float64(data.Len()))
	m, ok := message.(protobuf.Message)
	if !ok {
		return fmt.Errorf("%T is not a message", message)
	}
	whole := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer whole.Free()
	return c.limit.Binary(whole.ReadOnlyData(), m, func() error { return protobuf.Unmarshal(whole.ReadOnlyData(), m) })
}

// Marshal encodes a message. The chunks of an encodedRange are released when they have been sent.
func (c codec) Marshal(message any) (mem.BufferSlice, error) {
	if encoded, ok := message.(encodedMessage); ok {
		return mem.BufferSlice(encoded), nil
	}
	out, err := c.marshal(message)
	c.metrics.sent.Add(float64(out.Len()))
	return out, err
}

func (c codec) marshal(message any) (mem.BufferSlice, error) {
	if events, ok := message.(*pb.WatchResponse); ok && slices.ContainsFunc(events.GetEvents(), hasLargeValue) {
		return marshalSharing(events)
	}
	response, ok := message.(*encodedRange)
	if !ok {
		return c.CodecV2.Marshal(message)
	}
	out, err := c.CodecV2.Marshal(response.rest)
	if err != nil {
		return nil, err
	}
	for i := range response.chunks {
		out = append(out, mem.NewBuffer(&response.chunks[i], chunkPool{}))
	}
	return out, nil
}

// chunkPool receives the chunks that grpc-go no longer needs.
type chunkPool struct{ mem.NopBufferPool }

// Put releases a chunk.
func (chunkPool) Put(chunk *[]byte) { kvpage.Release(*chunk) }
