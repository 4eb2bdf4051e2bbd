package translate

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Group returns a group, with who has which partitions, for the API.
func Group(g *queryv1.GroupInfo) *conclavev1.Group {
	return &conclavev1.Group{
		Name: g.GetName(), Of: g.GetOf(), Size: g.GetSize(), Members: Each(g.GetMembers(), groupMember), Generation: g.GetGeneration(), Unowned: g.GetUnowned(),
	}
}

func groupMember(m *queryv1.GroupMember) *conclavev1.GroupMember {
	return &conclavev1.GroupMember{
		LeaseId: m.GetLeaseId(), Weight: m.GetWeight(), Quota: m.GetQuota(), Revision: m.GetChangedRevision(), Card: Card(m.GetCard()),
		Partitions: Each(m.GetPartitions(), partitionRange), Surplus: Each(m.GetSurplus(), partitionRange), Asked: Timestamp(m.GetAskedMs()),
		Value: memberValue(m),
	}
}

func memberValue(m *queryv1.GroupMember) *conclavev1.Value {
	if len(m.GetValue()) == 0 {
		return nil
	}
	return value(m.GetValue())
}

// PartitionOwner returns a member as an owner, without its partitions. m is nil for no owner.
func PartitionOwner(m *queryv1.GroupMember) *conclavev1.PartitionOwner {
	return &conclavev1.PartitionOwner{LeaseId: m.GetLeaseId(), Value: memberValue(m), Card: Card(m.GetCard())}
}

func partitionRange(p *logv1.PartitionRange) *conclavev1.PartitionRange {
	return &conclavev1.PartitionRange{First: p.GetFirst(), Last: p.GetLast(), Token: p.GetToken()}
}

// LogPartitions returns ranges of partitions for the log.
func LogPartitions(ranges []*conclavev1.PartitionRange) []*logv1.PartitionRange {
	return Each(ranges, func(p *conclavev1.PartitionRange) *logv1.PartitionRange {
		return &logv1.PartitionRange{First: p.GetFirst(), Last: p.GetLast(), Token: p.GetToken()}
	})
}
