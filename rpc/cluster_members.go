package rpc

import (
	"context"
	"errors"
	"strings"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
)

func (h clusterHandler) ListMembers(ctx context.Context, req *conclavev1.ListMembersRequest) (*conclavev1.ListMembersResponse, error) {
	asked, err := h.askedFor(ctx, req.GetOfNamespace())
	if err != nil {
		return nil, err
	}
	members, err := h.cluster.Members(ctx)
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	status := h.cluster.Status()
	out := &conclavev1.ListMembersResponse{ClusterId: status.ClusterID}
	leader := ""
	for _, shard := range status.Shards {
		if shard.Shard == asked.Shard {
			leader = shard.Leader
		}
	}
	placement := h.cluster.Placement()
	for _, m := range members {
		out.Members = append(out.Members, member(m, leader, placement))
	}
	return out, nil
}

func member(m cluster.Member, leader string, placement api.Placement) *conclavev1.Member {
	out := &conclavev1.Member{
		Name:       m.Node.GetName(),
		PeerUrl:    m.Node.GetPeerUrl(),
		ClientUrls: m.Node.GetClientUrls(),
		Version:    m.Version(),
		ReplicaId:  m.Node.GetReplicaId(),
		Generation: m.Node.GetGeneration(),
		IsLeader:   m.Node.GetName() == leader,
		Status:     "started",
		IsLearner:  m.Node.GetLearner(),
		Zone:       m.Node.GetZone(),
		Draining:   m.Node.GetDraining(),
	}
	for _, n := range placement.Nodes {
		if n.Name == out.GetName() {
			out.Replicas, out.Leaders = int32(n.Replicas), int32(n.Leaders)
		}
	}
	switch {
	case m.Node.GetStage() == logv1.Node_STAGE_REMOVING:
		out.Status = "leaving"
	case m.Node.GetIncarnation() == 0:
		out.Status = "unstarted"
	case m.Node.GetStage() == logv1.Node_STAGE_ADDING:
		out.Status = "joining"
	case !m.Reachable:
		out.Status = "unreachable"
	}
	return out
}

func (h clusterHandler) ReplaceMember(ctx context.Context, req *conclavev1.ReplaceMemberRequest) (*conclavev1.ReplaceMemberResponse, error) {
	var c check
	c.name("name", req.GetName())
	if err := c.done(); err != nil {
		return nil, err
	}
	_, err := h.cluster.ReplaceMember(ctx, req.GetName())
	if err != nil {
		return nil, unfinished(ctx, err, "the replacement of "+req.GetName())
	}
	return &conclavev1.ReplaceMemberResponse{
		Next: "start " + req.GetName() + " with an empty data directory and --initial-cluster-state=existing; it copies the data from the others",
	}, nil
}

// unfinished returns the error of a change of members. The cluster goes on with one that only
// lacks a majority.
func unfinished(ctx context.Context, err error, what string) error {
	if !errors.Is(err, api.ErrUnavailable) && !errors.Is(err, api.ErrOutcomeUnknown) {
		return apierror.Undecided(ctx, err)
	}
	f := apierror.New(conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN,
		"%s is not finished; run it again once a quorum of the other nodes is running", what)
	f.Cause = err
	return f
}

func (h clusterHandler) AddMember(ctx context.Context, req *conclavev1.AddMemberRequest) (*conclavev1.AddMemberResponse, error) {
	var c check
	c.name("name", req.GetName())
	c.name("peer_url", req.GetPeerUrl())
	if err := c.done(); err != nil {
		return nil, err
	}
	if _, err := h.cluster.AddMember(ctx, req.GetName(), req.GetPeerUrl(), req.GetIsLearner()); err != nil {
		return nil, unfinished(ctx, err, "the addition of "+req.GetName())
	}
	peers := []string{req.GetName() + "=" + req.GetPeerUrl()}
	status := h.cluster.Status()
	for _, node := range cluster.WithUnstarted(status.Members, status.Unstarted) {
		if node.GetName() != req.GetName() {
			peers = append(peers, node.GetName()+"="+node.GetPeerUrl())
		}
	}
	all, note := strings.Join(peers, ","), ""
	if req.GetIsLearner() && status.Placed {
		note = "with placement, a learner gets no data, so it cannot serve as a standby; "
	}
	return &conclavev1.AddMemberResponse{
		Next: note + "start " + req.GetName() + " with an empty data directory, --initial-advertise-peer-urls " + req.GetPeerUrl() +
			" --initial-cluster-state existing --initial-cluster " + all,
		InitialCluster: all,
	}, nil
}

func (h clusterHandler) RemoveMember(ctx context.Context, req *conclavev1.RemoveMemberRequest) (*conclavev1.RemoveMemberResponse, error) {
	var c check
	c.name("name", req.GetName())
	if err := c.done(); err != nil {
		return nil, err
	}
	if err := h.cluster.RemoveMember(ctx, req.GetName()); err != nil {
		return nil, unfinished(ctx, err, "the removal of "+req.GetName())
	}
	return &conclavev1.RemoveMemberResponse{}, nil
}

func (h clusterHandler) PromoteMember(ctx context.Context, req *conclavev1.PromoteMemberRequest) (*conclavev1.PromoteMemberResponse, error) {
	var c check
	c.name("name", req.GetName())
	if err := c.done(); err != nil {
		return nil, err
	}
	if err := h.cluster.PromoteMember(ctx, req.GetName()); err != nil {
		return nil, unfinished(ctx, err, "the promotion of "+req.GetName())
	}
	return &conclavev1.PromoteMemberResponse{}, nil
}

func (h clusterHandler) UpdateMember(ctx context.Context, req *conclavev1.UpdateMemberRequest) (*conclavev1.UpdateMemberResponse, error) {
	var c check
	c.name("name", req.GetName())
	c.name("peer_url", req.GetPeerUrl())
	if err := c.done(); err != nil {
		return nil, err
	}
	if err := h.cluster.UpdateMember(ctx, req.GetName(), req.GetPeerUrl()); err != nil {
		return nil, apierror.Undecided(ctx, err)
	}
	return &conclavev1.UpdateMemberResponse{}, nil
}
