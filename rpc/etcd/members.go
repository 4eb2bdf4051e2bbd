package etcd

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// systemShard holds the list of members.
const systemShard = 1

// clusterServer is etcd's Cluster service. A member has one peer URL: of several, the first
// counts.
type clusterServer struct {
	*Server
	pb.UnsafeClusterServer
}

var _ pb.ClusterServer = clusterServer{}

// MemberList lists the members, in the order of their ids.
func (c clusterServer) MemberList(ctx context.Context, req *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	members, err := c.members(ctx, req.GetLinearizable())
	if err != nil {
		return nil, err
	}
	return &pb.MemberListResponse{Header: c.memberHeader(ctx), Members: members}, nil
}

// MemberAdd makes room for a new node. The request has no name for it: the node is known by
// its URL until it starts.
func (c clusterServer) MemberAdd(ctx context.Context, req *pb.MemberAddRequest) (*pb.MemberAddResponse, error) {
	if !peerURLs(req.GetPeerURLs()) {
		return nil, rpctypes.ErrGRPCMemberBadURLs
	}
	members, err := c.members(ctx, true)
	if err != nil {
		return nil, err
	}
	if taken(members, 0, req.GetPeerURLs()) {
		return nil, rpctypes.ErrGRPCPeerURLExist
	}
	tooMany := rpctypes.ErrGRPCMemberNotEnoughStarted
	if req.GetIsLearner() {
		tooMany = rpctypes.ErrGRPCTooManyLearners
	}
	node, err := c.cluster.AddMember(ctx, "", req.GetPeerURLs()[0], req.GetIsLearner())
	if err != nil {
		return nil, c.unchanged(ctx, err, tooMany)
	}
	members, err = c.members(ctx, true)
	return &pb.MemberAddResponse{
		Header: c.memberHeader(ctx), Member: c.shown(ctx, []*logv1.Node{node})[0], Members: members,
	}, err
}

// MemberRemove takes a node out of the cluster for good.
func (c clusterServer) MemberRemove(ctx context.Context, req *pb.MemberRemoveRequest) (*pb.MemberRemoveResponse, error) {
	members, name, err := c.known(ctx, req.GetID())
	if err != nil {
		return nil, err
	}
	if err := c.cluster.RemoveMember(ctx, name); err != nil {
		return nil, c.unchanged(ctx, err, notRemoved(members, req.GetID()))
	}
	members, err = c.members(ctx, true)
	return &pb.MemberRemoveResponse{Header: c.memberHeader(ctx), Members: members}, err
}

// notRemoved returns etcd's error for a removal that would cost the quorum. It depends on whether
// too few of the other voters have ever started, or too few are running.
func notRemoved(members []*pb.Member, id uint64) error {
	voters, started := 0, 0
	for _, m := range members {
		if m.GetID() != id && !m.GetIsLearner() {
			voters++
			if m.GetName() != "" {
				started++
			}
		}
	}
	if started <= voters/2 {
		return rpctypes.ErrGRPCMemberNotEnoughStarted
	}
	return rpctypes.ErrGRPCUnhealthy
}

// MemberUpdate changes where the others look for a node, until it starts again.
func (c clusterServer) MemberUpdate(ctx context.Context, req *pb.MemberUpdateRequest) (*pb.MemberUpdateResponse, error) {
	members, name, err := c.known(ctx, req.GetID())
	switch {
	case err != nil:
		return nil, err
	case !peerURLs(req.GetPeerURLs()):
		return nil, rpctypes.ErrGRPCMemberBadURLs
	case taken(members, req.GetID(), req.GetPeerURLs()):
		return nil, rpctypes.ErrGRPCPeerURLExist
	}
	if err := c.cluster.UpdateMember(ctx, name, req.GetPeerURLs()[0]); err != nil {
		return nil, c.unchanged(ctx, err, rpctypes.ErrGRPCUnhealthy)
	}
	members, err = c.members(ctx, true)
	return &pb.MemberUpdateResponse{Header: c.memberHeader(ctx), Members: members}, err
}

// MemberPromote gives a learner its vote.
func (c clusterServer) MemberPromote(ctx context.Context, req *pb.MemberPromoteRequest) (*pb.MemberPromoteResponse, error) {
	members, name, err := c.known(ctx, req.GetID())
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(members, func(m *pb.Member) bool { return m.GetID() == req.GetID() && m.GetIsLearner() }) {
		return nil, rpctypes.ErrGRPCMemberNotLearner
	}
	if err := c.cluster.PromoteMember(ctx, name); err != nil {
		return nil, c.unchanged(ctx, err, rpctypes.ErrGRPCLearnerNotReady)
	}
	members, err = c.members(ctx, true)
	return &pb.MemberPromoteResponse{Header: c.memberHeader(ctx), Members: members}, err
}

// unchanged returns etcd's error for a change of members that failed. unsafe is the one for a
// change that the members do not allow as they are; the log says why.
func (c clusterServer) unchanged(ctx context.Context, err, unsafe error) error {
	if refused, ok := errors.AsType[*api.RefusedError](err); ok {
		switch refused.Refusal.GetReason() {
		case logv1.Reason_REASON_WRONG_STATE:
			c.config.Log.Info().Err(err).Msg("a membership change was rejected")
			return unsafe
		case logv1.Reason_REASON_NODE_NOT_FOUND:
			return rpctypes.ErrGRPCMemberNotFound
		}
	}
	return c.explain(ctx, err)
}

// known returns all members and the name of the node with an id.
func (c clusterServer) known(ctx context.Context, id uint64) (members []*pb.Member, name string, err error) {
	nodes, err := c.nodes(ctx, true)
	if err != nil {
		return nil, "", err
	}
	members = c.shown(ctx, nodes)
	for _, node := range nodes {
		if c.idOf(node) == id {
			return members, node.GetName(), nil
		}
	}
	return nil, "", rpctypes.ErrGRPCMemberNotFound
}

func (s *Server) idOf(node *logv1.Node) uint64 {
	return cluster.MemberID(s.cluster.RaftView(systemShard).ClusterID, node.GetReplicaId())
}

// nodes returns the nodes as this node's replica has them.
func (s *Server) nodes(ctx context.Context, linearizable bool) ([]*logv1.Node, error) {
	answer, err := s.cluster.Query(ctx, systemShard, api.ReadOptions{Serializable: !linearizable},
		&queryv1.Query{Body: &queryv1.Query_ListNodes{ListNodes: &queryv1.ListNodes{}}})
	return cluster.WithUnstarted(answer.GetListNodes().GetNodes(), s.cluster.Status().Unstarted), s.answered(ctx, answer, err)
}

// members returns the members as this node's replica has them.
func (s *Server) members(ctx context.Context, linearizable bool) ([]*pb.Member, error) {
	nodes, err := s.nodes(ctx, linearizable)
	if err != nil {
		return nil, err
	}
	return s.shown(ctx, nodes), nil
}

// shown returns nodes as etcd's members, with addresses of the kind that was called, in the
// order of their ids.
func (s *Server) shown(ctx context.Context, nodes []*logv1.Node) []*pb.Member {
	members := make([]*pb.Member, 0, len(nodes))
	urls := (*logv1.Node).GetClientUrls
	if s.OnEtcdPort(ctx) {
		urls = s.cluster.EtcdURLs
	}
	for _, node := range nodes {
		members = append(members, &pb.Member{
			ID:         s.idOf(node),
			Name:       cluster.GivenName(node),
			PeerURLs:   []string{node.GetPeerUrl()},
			ClientURLs: urls(node),
			IsLearner:  node.GetLearner(),
		})
	}
	slices.SortFunc(members, func(a, b *pb.Member) int { return cmp.Compare(a.GetID(), b.GetID()) })
	return members
}

// taken reports whether a member other than but has any of the URLs.
func taken(members []*pb.Member, but uint64, urls []string) bool {
	return slices.ContainsFunc(members, func(m *pb.Member) bool {
		return m.GetID() != but && slices.ContainsFunc(m.GetPeerURLs(), func(u string) bool { return slices.Contains(urls, u) })
	})
}

// peerURLs reports whether URLs are valid for a member.
func peerURLs(urls []string) bool {
	for _, text := range urls {
		u, err := url.Parse(strings.TrimSpace(text))
		if err != nil {
			return false
		}
		switch u.Scheme {
		case "http", "https":
			if _, _, err := net.SplitHostPort(u.Host); err != nil || u.Path != "" {
				return false
			}
		case "unix", "unixs":
		default:
			return false
		}
	}
	return len(urls) > 0
}
