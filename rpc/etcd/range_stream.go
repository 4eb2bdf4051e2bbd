package etcd

import (
	"bytes"
	"context"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/cluster/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// firstChunk is the maximum number of keys in the first part of a streamed read. The next
// parts grow or shrink towards the size of the largest request.
const firstChunk = 10

// RangeStream reads keys as Range does, in parts, all at the revision of the
// first. Header, more and count come with the last.
func (s kvServer) RangeStream(req *pb.RangeRequest, stream grpc.ServerStreamingServer[pb.RangeStreamResponse]) error {
	if err := checkRangeStream(req); err != nil {
		return err
	}
	if req.GetCountOnly() || req.GetSortTarget() != pb.RangeRequest_KEY { // these need the whole range
		res, err := s.Range(stream.Context(), req)
		if err != nil {
			return err
		}
		return sendInParts(res, stream)
	}
	parts := rangeParts{server: s, part: proto.CloneOf(req), limit: firstChunk, left: req.GetLimit()}
	if parts.left <= 0 {
		parts.left = math.MaxInt64
	}
	for {
		out, last, err := parts.next(stream.Context())
		if err != nil {
			return err
		}
		if err := stream.Send(&pb.RangeStreamResponse{RangeResponse: out}); err != nil || last {
			return err
		}
	}
}

// sendInParts streams a complete response, in parts of about the size of the largest request.
func sendInParts(res *pb.RangeResponse, stream grpc.ServerStreamingServer[pb.RangeStreamResponse]) error {
	first, size := 0, 0
	for i, kv := range res.GetKvs() {
		if size >= maxRequestBytes {
			if err := stream.Send(&pb.RangeStreamResponse{RangeResponse: &pb.RangeResponse{Kvs: res.Kvs[first:i]}}); err != nil {
				return err
			}
			first, size = i, 0
		}
		size += proto.Size(kv)
	}
	res.Kvs = res.Kvs[first:]
	return stream.Send(&pb.RangeStreamResponse{RangeResponse: res})
}

// rangeParts is the progress of a streamed read.
type rangeParts struct {
	server kvServer
	// part is the read of the next part; its revision is that of the first.
	part *pb.RangeRequest
	// revision is the namespace's when the read began, for the header.
	revision int64
	// limit is the maximum number of keys in the next part, left the number that the
	// caller still wants, and count the number sent.
	limit, left, count int64
}

func (p *rangeParts) next(ctx context.Context) (out *pb.RangeResponse, last bool, err error) {
	p.part.Limit = min(p.limit, p.left)
	where, answer, err := p.ask(ctx, p.part)
	if err != nil {
		return nil, false, err
	}
	if p.revision == 0 {
		p.revision = answer.GetRevision()
		if p.part.GetRevision() <= 0 {
			p.part.Revision = p.revision
		}
		p.part.Serializable = true // this node has seen the revision
	}
	out = rangeResponse(p.part, answer.GetRange())
	read := int64(len(out.GetKvs()))
	p.limit = nextChunk(p.limit, proto.Size(out))
	p.count, p.left = p.count+read, p.left-read
	if out.GetMore() {
		p.part.Key = append(bytes.Clone(out.Kvs[read-1].GetKey()), 0)
	}
	if out.GetMore() && p.left > 0 {
		out.More, out.Count = false, 0
		return out, false, nil
	}
	out.Header, out.Count = p.server.header(where.Shard, p.revision), p.count
	if out.GetMore() {
		rest := proto.CloneOf(p.part)
		rest.CountOnly, rest.Limit = true, 0
		if _, answer, err = p.ask(ctx, rest); err != nil {
			return nil, false, err
		}
		out.Count += answer.GetRange().GetCount()
	}
	return out, true, nil
}

func (p *rangeParts) ask(ctx context.Context, part *pb.RangeRequest) (api.Namespace, *queryv1.Answer, error) {
	read := rangeQuery(part)
	read.Uncounted = true
	return p.server.ask(ctx, part.GetSerializable(), &queryv1.Query{Body: &queryv1.Query_Range{Range: read}})
}

// checkRangeStream returns an error for the ranges that etcd does not stream. It accepts a sort
// target without an order.
func checkRangeStream(req *pb.RangeRequest) error {
	if err := checkRange(req); err != nil {
		return err
	}
	if order := req.GetSortOrder(); order == pb.RangeRequest_DESCEND || order == pb.RangeRequest_ASCEND && req.GetSortTarget() != pb.RangeRequest_KEY {
		return status.Error(codes.Unimplemented, "RangeStream does not support custom sort orders")
	}
	if boundsRevisions(req) {
		return status.Error(codes.Unimplemented, "RangeStream does not support revision filters")
	}
	return nil
}

// nextChunk returns the maximum number of keys in the next part.
func nextChunk(limit int64, size int) int64 {
	switch {
	case size < maxRequestBytes/2:
		return 2 * limit
	case size > 2*maxRequestBytes:
		return max(limit/2, 1)
	}
	return limit
}
