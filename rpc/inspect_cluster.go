package rpc

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/condition"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/translate"
)

// membersViewFor is how long the status of the other members is reused.
const membersViewFor = time.Second

// membersView is the last status of the members.
type membersView struct {
	mu      sync.Mutex // held while they are asked, which has a timeout
	members []cluster.Member
	taken   time.Time
}

// currentMembers asks the members for their status, at most once in membersViewFor.
func (h *inspectHandler) currentMembers(ctx context.Context) (_ []cluster.Member, err error) {
	v := &h.members
	v.mu.Lock()
	defer v.mu.Unlock()
	if time.Since(v.taken) > membersViewFor {
		// Others share the result, so a caller that leaves must not make members look unreachable.
		if v.members, err = h.rights.MembersView(context.WithoutCancel(ctx)); err == nil {
			v.taken = time.Now()
		}
	}
	return v.members, err
}

func (h *inspectHandler) GetClusterView(ctx context.Context, _ *conclavev1.GetClusterViewRequest) (*conclavev1.GetClusterViewResponse, error) {
	viewer, err := h.rights.Viewer(ctx)
	if err != nil {
		return nil, err
	}
	members, err := h.currentMembers(ctx)
	if err != nil {
		return nil, err
	}
	status := h.rights.StatusFor(ctx, h.cluster.Status())
	out := &conclavev1.GetClusterViewResponse{
		Now: timestamppb.New(h.now()), Node: status.Name, ClusterId: status.ClusterID,
		Shards: translate.Each(status.Shards, shardStatus), Problems: append(h.health(status), alarms(status)...),
	}
	out.DiskReserves = h.rights.DiskReserves()
	leader, newest := "", make(map[uint64]uint64)
	for _, shard := range status.Shards {
		if shard.Shard == systemShard {
			leader = shard.Leader
		}
	}
	backupMs, reported := int64(0), true
	for _, m := range members {
		for _, shard := range m.Shards {
			newest[shard.Shard] = max(newest[shard.Shard], shard.Applied)
		}
		backupMs, reported = max(backupMs, m.Status.GetLastBackupMs()), reported && m.Status != nil && m.Status.LastBackupMs != nil
	}
	out.LastBackup, out.LastBackupKnown = translate.Timestamp(backupMs), reported
	var voters, reached int32
	aside := make(map[string]bool)
	placement := h.cluster.Placement()
	out.Warnings = clusterWarnings(members, placement, h.rights.QuotaAlarms(viewer), h.rights.Enabled(), func(m cluster.Member) string {
		return cluster.MemoryAdvice(h.rights.MemoryUse(ctx, m.Status.GetMostMemory()))
	})
	out.Warnings = append(out.Warnings, clientWarnings(h.rights.DueCertificates(viewer))...)
	for _, m := range members {
		view := &conclavev1.MemberView{Member: member(m, leader, placement), Shards: translate.Each(m.Shards, shardStatus), FreeBytes: m.FreeBytes}
		view.Condition, aside[m.Node.GetName()] = string(conditionOf(m)), conditionOf(m).Aside()
		view.AvailableMemoryBytes, view.AvailableDiskBytes = available(m)
		if lag, known := lagOf(m); known && m.Node.GetLearner() {
			view.LearnerLag = durationpb.New(lag)
		}
		if m.Uptime > 0 {
			view.Uptime = durationpb.New(m.Uptime.Truncate(time.Millisecond))
		}
		for _, shard := range m.Shards {
			if !shard.Remote {
				view.Lag = max(view.Lag, newest[shard.Shard]-shard.Applied)
			}
		}
		if out.Members = append(out.Members, view); m.Node.GetLearner() || m.Node.GetStage() == logv1.Node_STAGE_ADDING {
			continue
		}
		if voters++; m.Reachable && !conditionOf(m).Aside() {
			reached++
		}
	}
	spare := reached - (voters/2 + 1)
	out.HasQuorum, out.ToleratedFailures = spare >= 0 && len(leaderless(status)) == 0, max(0, spare)
	quarantined := make(map[uint64]int32) // on nodes that respond
	for _, d := range status.Damage {
		if d.Node != "" && d.Shard > systemShard {
			quarantined[d.Shard]++
		}
	}
	if status.Placed {
		for _, shard := range placement.Shards {
			out.ToleratedFailures = min(out.ToleratedFailures, spareVoters(shard, aside))
		}
	} else {
		for _, lost := range quarantined {
			out.ToleratedFailures = min(out.ToleratedFailures, max(0, spare-lost))
		}
	}
	return out, nil
}

func conditionOf(m cluster.Member) condition.Condition {
	return condition.Condition(m.Status.GetFitness().GetCondition())
}

func lagOf(m cluster.Member) (lag time.Duration, known bool) {
	fitness := m.Status.GetFitness()
	return time.Duration(fitness.GetLagUs()) * time.Microsecond, fitness != nil && fitness.LagUs != nil
}

// available returns how much a member's state may grow in memory and on disk, nil without a known limit.
func available(m cluster.Member) (memory, disk *int64) {
	status := m.Status
	var inMemory, onDisk int64
	for _, shard := range status.GetShards() {
		inMemory, onDisk = inMemory+shard.GetMemoryBytes(), onDisk+shard.GetStateBytes()
	}
	if limit := status.GetMemoryLimitBytes(); limit > 0 {
		memory = new(max(0, limit-inMemory))
	}
	if m.FreeBytes != nil {
		disk = new(max(0, *m.FreeBytes-status.GetMinFreeBytes()))
	}
	if quota := status.GetQuotaBytes(); quota > 0 && (disk == nil || quota-onDisk < *disk) {
		disk = new(max(0, quota-onDisk))
	}
	return memory, disk
}

// spareVoters returns how many more voters of a shard may fail without it losing its quorum.
func spareVoters(shard api.PlacedShard, aside map[string]bool) int32 {
	var voters, reached int32
	for _, r := range shard.Replicas {
		if r.Role != "voting" {
			continue
		}
		if voters++; r.Reachable && !aside[r.Node] {
			reached++
		}
	}
	return max(0, reached-(voters/2+1))
}

func (h *inspectHandler) GetPermissions(ctx context.Context, _ *conclavev1.GetPermissionsRequest) (*conclavev1.GetPermissionsResponse, error) {
	namespaces, err := h.cluster.ListNamespaces(ctx) // this also reads the latest permissions
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	viewer, err := h.rights.Viewer(ctx)
	if err != nil {
		return nil, err
	}
	names := make(map[uint32]string)
	for _, ns := range namespaces {
		names[ns.GetId()] = ns.GetName()
	}
	own := viewer.Permissions()
	return &conclavev1.GetPermissionsResponse{
		AuthEnabled: own.Enabled, User: own.User, Roles: own.Roles, Root: own.Root,
		Permissions: translate.Each(own.Granted, func(p *logv1.Permission) *conclavev1.Permission { return translate.Permission(p, names) }),
	}, nil
}
