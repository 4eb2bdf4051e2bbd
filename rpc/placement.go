package rpc

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// The limits of PlacementService.
const (
	minRepairAfter = 5 * time.Second
	maxRepairAfter = 24 * time.Hour
	maxAddedShards = 64
)

type placementHandler struct{ *core }

// calls are the unary calls of PlacementService.
func (h placementHandler) calls() []*procedure {
	return []*procedure{
		calling(procedures.GetPlacement, h.GetPlacement),
		calling(procedures.SetPlacement, h.SetPlacement),
		calling(procedures.DrainMember, h.DrainMember),
		calling(procedures.AddShards, h.AddShards),
		calling(procedures.MoveShard, h.MoveShard),
		calling(procedures.DropShard, h.DropShard),
	}
}

// change makes a change whose request has passed c. It may have several steps, so a timeout does
// not mean that nothing happened.
func (h placementHandler) change(ctx context.Context, c *check, do func() error) error {
	if err := c.done(); err != nil {
		return err
	}
	err := do()
	if errors.Is(err, api.ErrUnavailable) {
		f := apierror.New(conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN, "the change timed out; list the shards to see its state")
		f.Cause = err
		return f
	}
	if err != nil {
		return apierror.Undecided(ctx, err)
	}
	return nil
}

func (h placementHandler) GetPlacement(ctx context.Context, _ *conclavev1.GetPlacementRequest) (*conclavev1.GetPlacementResponse, error) {
	viewer, err := h.rights.Viewer(ctx)
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	p := viewer.Placement(h.cluster.Placement())
	out := &conclavev1.GetPlacementResponse{
		Replicas: int32(p.Replicas), Balance: p.Balance, Warnings: p.Warnings,
		Nodes: translate.Each(p.Nodes, placedNode), Shards: translate.Each(p.Shards, placedShard),
	}
	if p.RepairAfter > 0 {
		out.RepairAfter = durationpb.New(p.RepairAfter)
	}
	return out, nil
}

func placedNode(n api.PlacedNode) *conclavev1.PlacedNode {
	return &conclavev1.PlacedNode{
		Name: n.Name, Zone: n.Zone, Reachable: n.Reachable, Draining: n.Draining, Replicas: int32(n.Replicas), Leaders: int32(n.Leaders),
		ZoneCriticalShards: int32(n.ZoneCriticalShards),
	}
}

func placedShard(s api.PlacedShard) *conclavev1.PlacedShard {
	out := &conclavev1.PlacedShard{
		ShardId: s.ID, State: "active", Reserved: s.Reserved, SizeBytes: s.Bytes, Leader: s.Leader,
		Namespaces: translate.Each(s.Namespaces, func(ns api.Namespace) string { return ns.Name }),
		Replicas:   translate.Each(s.Replicas, placedReplica), UnderReplicated: s.UnderReplicated, Blocked: s.Blocked, ZoneAtRisk: s.ZoneAtRisk,
	}
	if s.Creating {
		out.State = "creating"
	}
	return out
}

func placedReplica(r api.PlacedReplica) *conclavev1.PlacedReplica {
	out := &conclavev1.PlacedReplica{Node: r.Node, Role: r.Role, Reachable: r.Reachable, Replaces: r.Replaces, Reason: r.Reason}
	if !r.Since.IsZero() {
		out.Since = timestamppb.New(r.Since)
	}
	return out
}

func (h placementHandler) SetPlacement(ctx context.Context, req *conclavev1.SetPlacementRequest) (*conclavev1.SetPlacementResponse, error) {
	var c check
	if !slices.Contains([]int32{0, 3, 5, 7}, req.GetReplicas()) {
		c.invalid("replicas", "must be 3, 5 or 7")
	}
	c.duration("repair_after", req.GetRepairAfter(), minRepairAfter, maxRepairAfter)
	var effect api.PlacementEffect
	err := h.change(ctx, &c, func() (err error) {
		effect, err = h.rights.SetPlacement(ctx, api.PlacementChange{
			Replicas: int(req.GetReplicas()), RepairAfter: req.GetRepairAfter().AsDuration(), Balance: req.Balance, DryRun: req.GetDryRun(),
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	return &conclavev1.SetPlacementResponse{
		ToleratedBefore: int32(effect.ToleratedBefore), ToleratedAfter: int32(effect.ToleratedAfter), Warnings: effect.Warnings,
	}, nil
}

func (h placementHandler) DrainMember(ctx context.Context, req *conclavev1.DrainMemberRequest) (*conclavev1.DrainMemberResponse, error) {
	var c check
	c.name("name", req.GetName())
	if err := h.change(ctx, &c, func() error { return h.rights.DrainMember(ctx, req.GetName(), req.GetUndo()) }); err != nil {
		return nil, err
	}
	return &conclavev1.DrainMemberResponse{}, nil
}

func (h placementHandler) AddShards(ctx context.Context, req *conclavev1.AddShardsRequest) (*conclavev1.AddShardsResponse, error) {
	var c check
	between(&c, "count", req.GetCount(), 1, maxAddedShards)
	out := &conclavev1.AddShardsResponse{}
	err := h.change(ctx, &c, func() (err error) {
		out.ShardIds, err = h.rights.AddShards(ctx, int(req.GetCount()))
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (h placementHandler) MoveShard(ctx context.Context, req *conclavev1.MoveShardRequest) (*conclavev1.MoveShardResponse, error) {
	var c check
	c.name("from", req.GetFrom())
	c.name("to", req.GetTo())
	c.dataShard(req.GetShardId())
	if err := h.change(ctx, &c, func() error { return h.rights.MoveShard(ctx, req.GetShardId(), req.GetFrom(), req.GetTo()) }); err != nil {
		return nil, err
	}
	return &conclavev1.MoveShardResponse{}, nil
}

func (h placementHandler) DropShard(ctx context.Context, req *conclavev1.DropShardRequest) (*conclavev1.DropShardResponse, error) {
	var c check
	c.dataShard(req.GetShardId())
	out := &conclavev1.DropShardResponse{}
	err := h.change(ctx, &c, func() (err error) {
		out.Namespaces, err = h.rights.DropShard(ctx, req.GetShardId(), api.DropOptions{
			Lost: req.GetLost(), Quarantined: req.GetLost() && req.GetDiscardQuarantined(),
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (c *check) dataShard(id uint64) {
	if id <= systemShard {
		c.invalid("shard_id", "must be that of a data shard")
	}
}
