package rpc

import (
	"cmp"
	"slices"

	"github.com/conclavehq/conclave/internal/api/procedures"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

const (
	maxPartitions   = 4096
	maxMemberWeight = 1000
	maxMemberValue  = 1024
)

// partitionCalls are the unary calls of PartitionService.
func partitionCalls() []*procedure {
	return []*procedure{
		changing(procedures.JoinGroup, planJoinGroup),
		changing(procedures.LeaveGroup, planLeaveGroup),
		changing(procedures.YieldPartitions, planYieldPartitions),
		changing(procedures.BreakMembership, planBreakMembership),
		asking(procedures.GetGroup, planGetGroup),
		asking(procedures.ListGroups, planListGroups),
	}
}

func planJoinGroup(req *conclavev1.JoinGroupRequest) (out change[*conclavev1.JoinGroupResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		between(c, "of", req.GetOf(), 1, maxPartitions)
		between(c, "weight", req.GetWeight(), 0, maxMemberWeight)
		c.lease("lease_id", req.GetLeaseId())
		c.card(req.GetCard())
		c.value("value", req.GetValue(), maxMemberValue)
	})
	join := &logv1.JoinGroup{
		Name: req.GetName(), Of: req.GetOf(), Weight: cmp.Or(req.GetWeight(), 1), LeaseId: req.GetLeaseId(), Card: translate.LogCard(req.GetCard()),
		Value: translate.ValueBytes(req.GetValue()),
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_JoinGroup{JoinGroup: join}}
	out.respond = func(*logv1.Result) *conclavev1.JoinGroupResponse { return &conclavev1.JoinGroupResponse{} }
	return out, err
}

func planLeaveGroup(req *conclavev1.LeaveGroupRequest) (out change[*conclavev1.LeaveGroupResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		c.lease("lease_id", req.GetLeaseId())
	})
	leave := &logv1.LeaveGroup{Name: req.GetName(), LeaseId: req.GetLeaseId()}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_LeaveGroup{LeaveGroup: leave}}
	out.respond = func(*logv1.Result) *conclavev1.LeaveGroupResponse { return &conclavev1.LeaveGroupResponse{} }
	return out, err
}

func planYieldPartitions(req *conclavev1.YieldPartitionsRequest) (out change[*conclavev1.YieldPartitionsResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		c.lease("lease_id", req.GetLeaseId())
		if len(req.GetPartitions()) > 0 || !req.GetLeaving() {
			between(c, "partitions", len(req.GetPartitions()), 1, maxPartitions)
		}
		for _, p := range req.GetPartitions() {
			between(c, "partitions.last", p.GetLast(), p.GetFirst(), maxPartitions-1)
			c.token("partitions.token", p.GetToken())
		}
	})
	yield := &logv1.YieldPartitions{
		Name: req.GetName(), LeaseId: req.GetLeaseId(), Partitions: translate.LogPartitions(req.GetPartitions()), Leaving: req.GetLeaving(),
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_YieldPartitions{YieldPartitions: yield}}
	out.respond = func(*logv1.Result) *conclavev1.YieldPartitionsResponse { return &conclavev1.YieldPartitionsResponse{} }
	return out, err
}

func planBreakMembership(req *conclavev1.BreakMembershipRequest) (out change[*conclavev1.BreakMembershipResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		c.lease("lease_id", req.GetLeaseId())
		c.reason("reason", req.GetReason())
		c.optionalName("actor", req.GetActor())
	})
	broken := &logv1.BreakMembership{Name: req.GetName(), LeaseId: req.GetLeaseId(), Reason: req.GetReason(), Actor: req.GetActor(), Now: req.GetNow()}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_BreakMembership{BreakMembership: broken}}
	out.respond = func(*logv1.Result) *conclavev1.BreakMembershipResponse { return &conclavev1.BreakMembershipResponse{} }
	return out, err
}

func planGetGroup(req *conclavev1.GetGroupRequest) (out question[*conclavev1.GetGroupResponse], err error) {
	err = asked(req, func(c *check) {
		c.name("name", req.GetName())
		c.optionalLease("lease_id", req.GetLeaseId())
	})
	out.namespace = req.GetNamespace()
	out.query = &queryv1.Query{Body: &queryv1.Query_GetGroup{GetGroup: &queryv1.GetGroup{Name: req.GetName(), LeaseId: req.GetLeaseId()}}}
	out.respond = func(answer *queryv1.Answer) *conclavev1.GetGroupResponse {
		group := translate.Group(answer.GetGetGroup().GetGroup())
		for _, m := range group.Members {
			m.Partitions = slices.DeleteFunc(m.Partitions, func(p *conclavev1.PartitionRange) bool { return p.GetToken() <= req.GetAfterRevision() })
		}
		return &conclavev1.GetGroupResponse{Group: group}
	}
	return out, err
}

func planListGroups(req *conclavev1.ListGroupsRequest) (out question[*conclavev1.ListGroupsResponse], err error) {
	err = asked(req, func(c *check) { c.listing(req) })
	out.namespace = req.GetNamespace()
	out.query = &queryv1.Query{Body: &queryv1.Query_ListGroups{
		ListGroups: &queryv1.ListGroups{Prefix: req.GetPrefix(), After: req.GetAfter(), Limit: pageSize(req.GetLimit())},
	}}
	out.respond = func(answer *queryv1.Answer) *conclavev1.ListGroupsResponse {
		page := answer.GetListGroups()
		return &conclavev1.ListGroupsResponse{Groups: translate.Each(page.GetGroups(), translate.Group), More: page.GetMore()}
	}
	return out, err
}
