package conclave

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// Placement describes which nodes have the replicas of each data shard.
type Placement struct {
	// Replicas is the number of replicas per data shard, or 0 while every node has every shard.
	Replicas int
	// RepairAfter is how long a node may be unreachable before its replicas are replaced.
	RepairAfter time.Duration
	// Balance reports whether replicas and leaders move to even out their numbers.
	Balance  bool
	Nodes    []PlacedNode
	Shards   []PlacedShard
	Warnings []string
}

// PlacedNode is a node with the numbers of its data replicas, and of those that lead.
type PlacedNode struct {
	Name, Zone          string
	Reachable, Draining bool
	Replicas, Leaders   int
	// ZoneCriticalShards counts the shards that would no longer survive the loss of a zone if it were drained.
	ZoneCriticalShards int
}

// PlacedShard is a data shard.
type PlacedShard struct {
	Shard uint64
	// State is "creating" or "active".
	State string
	// Namespaces lists the shard's namespaces in which the caller has a permission.
	Namespaces []string
	// Reserved reports whether the shard belongs to one namespace.
	Reserved bool
	// SizeBytes is 0 unless the caller may see the metrics of all its namespaces.
	SizeBytes int64
	// Leader is empty if none is known.
	Leader   string
	Replicas []PlacedReplica
	// UnderReplicated reports whether fewer voters are reachable than the policy and the number of
	// nodes allow.
	UnderReplicated bool
	// Blocked is why a necessary move cannot begin, if one cannot.
	Blocked string
	// ZoneAtRisk is set if the shard loses its quorum when one zone fails.
	ZoneAtRisk bool
}

// PlacedReplica is a replica of a data shard.
type PlacedReplica struct {
	Node string
	// Role is "joining", "voting" or "leaving".
	Role      string
	Reachable bool
	// Replaces is the node whose replica a joining one replaces, if any.
	Replaces string
	// Reason and Since are set while it joins or leaves.
	Reason string
	Since  time.Time
}

// Placement returns the placement as one node knows it. It needs no quorum.
func (c *Client) Placement(ctx context.Context) (*Placement, error) {
	res, err := call.Read(ctx, c.calls, procedures.GetPlacement, &conclavev1.GetPlacementRequest{})
	if err != nil {
		return nil, withOp(err, "get the placement")
	}
	return &Placement{
		Replicas: int(res.GetReplicas()), RepairAfter: res.GetRepairAfter().AsDuration(), Balance: res.GetBalance(),
		Nodes: each(res.GetNodes(), placedNodeFrom), Shards: each(res.GetShards(), placedShardFrom), Warnings: res.GetWarnings(),
	}, nil
}

// PlacementChange changes the placement policy. Zero and nil fields keep their values.
type PlacementChange struct {
	// Replicas is 3, 5 or 7. It is required the first time.
	Replicas int32
	// RepairAfter is 5 s to 24 h. The default is 5 min.
	RepairAfter time.Duration
	// Balance is true by default.
	Balance *bool
	// DryRun returns the effect and changes nothing.
	DryRun bool
}

// PlacementEffect is what a PlacementChange does.
type PlacementEffect struct {
	// ToleratedBefore and ToleratedAfter are how many nodes may fail at once without any shard
	// losing its quorum.
	ToleratedBefore, ToleratedAfter int
	Warnings                        []string
}

// SetPlacement enables placement or changes its policy. Placement cannot be disabled.
func (c *Client) SetPlacement(ctx context.Context, change PlacementChange) (PlacementEffect, error) {
	req := &conclavev1.SetPlacementRequest{Replicas: change.Replicas, Balance: change.Balance, DryRun: change.DryRun}
	if change.RepairAfter != 0 {
		req.RepairAfter = durationpb.New(change.RepairAfter)
	}
	res, err := call.Do(ctx, c.calls, call.Repeats, procedures.SetPlacement, req)
	return PlacementEffect{int(res.GetToleratedBefore()), int(res.GetToleratedAfter()), res.GetWarnings()}, withOp(err, "set the placement")
}

// DrainMember begins to move all data replicas off a node. Placement shows the progress.
func (c *Client) DrainMember(ctx context.Context, name string) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.DrainMember, &conclavev1.DrainMemberRequest{Name: name})
	return withOp(err, "drain member %q", name)
}

// UndrainMember lets a node have data replicas again.
func (c *Client) UndrainMember(ctx context.Context, name string) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.DrainMember, &conclavev1.DrainMemberRequest{Name: name, Undo: true})
	return withOp(err, "stop draining member %q", name)
}

// AddShards creates 1 to 64 shared shards for new namespaces, and returns their IDs.
func (c *Client) AddShards(ctx context.Context, count int32) ([]uint64, error) {
	res, err := call.Do(ctx, c.calls, call.Repeats, procedures.AddShards, &conclavev1.AddShardsRequest{Count: count})
	return res.GetShardIds(), withOp(err, "add shards")
}

// MoveShard begins to move a replica to another node. Balancing must be off.
func (c *Client) MoveShard(ctx context.Context, shard uint64, from, to string) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.MoveShard, &conclavev1.MoveShardRequest{ShardId: shard, From: from, To: to})
	return withOp(err, "move shard %d", shard)
}

// DropShard deletes a shard that has no namespace.
func (c *Client) DropShard(ctx context.Context, shard uint64) error {
	_, err := call.Do(ctx, c.calls, call.Repeats, procedures.DropShard, &conclavev1.DropShardRequest{ShardId: shard})
	return withOp(err, "drop shard %d", shard)
}

// DropLostShard deletes a shard that has lost its quorum permanently, with all its namespaces. It
// returns their names. It fails if a namespace is protected, or if a surviving replica is quarantined,
// because a rescue cannot read that one.
func (c *Client) DropLostShard(ctx context.Context, shard uint64) (namespaces []string, err error) {
	res, err := call.Do(ctx, c.calls, call.Repeats, procedures.DropShard, &conclavev1.DropShardRequest{ShardId: shard, Lost: true})
	return res.GetNamespaces(), withOp(err, "drop shard %d", shard)
}

// DiscardLostShard is [Client.DropLostShard], but also deletes quarantined replicas.
func (c *Client) DiscardLostShard(ctx context.Context, shard uint64) (namespaces []string, err error) {
	res, err := call.Do(ctx, c.calls, call.Repeats, procedures.DropShard, &conclavev1.DropShardRequest{ShardId: shard, Lost: true, DiscardQuarantined: true})
	return res.GetNamespaces(), withOp(err, "drop shard %d", shard)
}

func placedNodeFrom(n *conclavev1.PlacedNode) PlacedNode {
	return PlacedNode{
		Name: n.GetName(), Zone: n.GetZone(), Reachable: n.GetReachable(), Draining: n.GetDraining(),
		Replicas: int(n.GetReplicas()), Leaders: int(n.GetLeaders()), ZoneCriticalShards: int(n.GetZoneCriticalShards()),
	}
}

func placedShardFrom(s *conclavev1.PlacedShard) PlacedShard {
	return PlacedShard{
		Shard: s.GetShardId(), State: s.GetState(), Namespaces: s.GetNamespaces(), Reserved: s.GetReserved(), SizeBytes: s.GetSizeBytes(),
		Leader: s.GetLeader(), Replicas: each(s.GetReplicas(), placedReplicaFrom), UnderReplicated: s.GetUnderReplicated(), Blocked: s.GetBlocked(),
		ZoneAtRisk: s.GetZoneAtRisk(),
	}
}

func placedReplicaFrom(r *conclavev1.PlacedReplica) PlacedReplica {
	out := PlacedReplica{Node: r.GetNode(), Role: r.GetRole(), Reachable: r.GetReachable(), Replaces: r.GetReplaces(), Reason: r.GetReason()}
	out.Since = timeFrom(r.GetSince())
	return out
}
