package rpc

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/translate"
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
	placement := h.cluster.Placement()
	alarms := h.rights.QuotaAlarms(viewer)
	out.QuotaWarnings = quotaWarnings(alarms)
	out.Warnings = clusterWarnings(members, placement, alarms, h.rights.Enabled(), func(m cluster.Member) string {
		return cluster.MemoryAdvice(h.rights.MemoryUse(ctx, m.Status.GetMostMemory()))
	})
	out.Warnings = append(out.Warnings, clientWarnings(h.rights.DueCertificates(viewer))...)
	for _, m := range members {
		view := &conclavev1.MemberView{Member: member(m, leader, placement), Shards: translate.Each(m.Shards, shardStatus), FreeBytes: m.FreeBytes}
		view.Condition = string(api.ConditionOf(m.Status))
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
		out.Members = append(out.Members, view)
	}
	spares := spareVoters(members, status, placement)
	// A node that is aside may know no leader, but the reports tell it that the others have a quorum.
	out.HasQuorum, out.ToleratedFailures = len(leaderless(status)) == 0 || h.edge.Aside() != nil, max(0, spares[systemShard])
	for _, shard := range slices.Sorted(maps.Keys(spares)) { // the system shard is first
		switch out.ToleratedFailures = min(out.ToleratedFailures, max(0, spares[shard])); {
		case spares[shard] >= 0:
		case shard == systemShard || !status.Placed:
			out.HasQuorum = false
		case out.HasQuorum:
			out.ShardsWithoutQuorum = append(out.ShardsWithoutQuorum, shard)
		}
	}
	return out, nil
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

// spareVoters returns how many more voters may fail before each shard loses its quorum. That is negative if it has.
func spareVoters(members []cluster.Member, status cluster.Status, placement api.Placement) map[uint64]int32 {
	reports, voters := make(map[string]*peerv1.StatusResponse), []string(nil)
	for _, m := range members {
		if reports[m.Node.GetName()] = m.Status; !m.Node.GetLearner() && m.Node.GetStage() != logv1.Node_STAGE_ADDING {
			voters = append(voters, m.Node.GetName())
		}
	}
	spare := func(shard uint64, voters []string) int32 {
		count := -len(voters)/2 - 1
		for _, name := range voters {
			if api.ActiveIn(reports[name], shard) {
				count++
			}
		}
		return int32(count)
	}
	spares := map[uint64]int32{systemShard: spare(systemShard, voters)}
	for _, shard := range placement.Shards {
		if !status.Placed {
			spares[shard.ID] = spare(shard.ID, voters)
		} else if !shard.Creating {
			spares[shard.ID] = spare(shard.ID, votersOf(shard))
		}
	}
	return spares
}

func votersOf(shard api.PlacedShard) (voters []string) {
	for _, r := range shard.Replicas {
		if r.Role == "voting" {
			voters = append(voters, r.Node)
		}
	}
	return voters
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
