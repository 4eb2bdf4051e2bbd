package etcd

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// header returns the header of a response: the node, and the revision of the namespace.
func (s *Server) header(shard uint64, revision int64) *pb.ResponseHeader {
	view := s.cluster.RaftView(shard)
	return &pb.ResponseHeader{
		ClusterId: view.ClusterID,
		MemberId:  view.MemberID,
		Revision:  revision,
		RaftTerm:  view.Term,
	}
}

// presentHeader returns a header with the current revision, for responses that read
// nothing.
func (s *Server) presentHeader(ctx context.Context, serializable bool) (*pb.ResponseHeader, error) {
	where, answer, err := s.ask(ctx, serializable, &queryv1.Query{Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}})
	if err != nil {
		return nil, err
	}
	return s.header(where.Shard, answer.GetRevision()), nil
}

// lookupTimeout limits the search for the namespace of a call that needs no quorum.
const lookupTimeout = 250 * time.Millisecond

// memberHeader returns the header of a response about members, which has no revision. The members are in
// the system shard, but a client must see the terms of only one shard: that of its namespace.
func (s *Server) memberHeader(ctx context.Context) *pb.ResponseHeader {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	where, err := s.where(ctx)
	if err != nil || s.config.Rights.MayBeTenant(ctx) {
		return s.bareHeader()
	}
	return s.header(where.Shard, 0)
}

// bareHeader returns the header for a caller whose namespace is unknown. It has no term and no revision,
// because those of another namespace could be higher than the caller's.
func (s *Server) bareHeader() *pb.ResponseHeader {
	view := s.cluster.RaftView(systemShard)
	return &pb.ResponseHeader{ClusterId: view.ClusterID, MemberId: view.MemberID}
}
