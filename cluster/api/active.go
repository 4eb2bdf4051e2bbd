package api

import (
	"slices"

	"github.com/conclavehq/conclave/internal/api/condition"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// This file is the one place that decides from a member's report whether it is active, or is as good as stopped
// (promise N1). Admission, leadership, placement, membership and the status all use it.

// Active reports whether a member works: it has a report, and has not stepped aside.
func Active(report *peerv1.StatusResponse) bool {
	return report != nil && !condition.Condition(report.GetFitness().GetCondition()).Aside()
}

// NeededIn reports whether a shard needs a member that is short of disk space, although the cluster can do without it.
func NeededIn(report *peerv1.StatusResponse, shard uint64) bool {
	return slices.Contains(report.GetFitness().GetNeededIn().GetShardIds(), shard)
}

// ActiveIn reports whether a member is active or a shard needs it, and it has a replica there that can confirm that it is current.
func ActiveIn(report *peerv1.StatusResponse, shard uint64) bool {
	return (Active(report) || NeededIn(report, shard)) && slices.ContainsFunc(report.GetShards(), func(s *peerv1.ShardStatus) bool {
		return s.GetShardId() == shard && !s.GetStale()
	})
}

// ConditionOf returns the condition to show for a member.
func ConditionOf(report *peerv1.StatusResponse) condition.Condition {
	if Active(report) && slices.ContainsFunc(report.GetShards(), (*peerv1.ShardStatus).GetStale) {
		return condition.Unconfirmed
	}
	return condition.Condition(report.GetFitness().GetCondition())
}
