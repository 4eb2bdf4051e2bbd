package conclave

import (
	"context"
	"iter"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// GroupInfo describes a group.
type GroupInfo struct {
	Name string
	// Of is how many partitions it divides, 0 if it has no members.
	Of int
	// Size is how many members it has.
	Size int
	// Members are in the order in which they joined. Client.Groups leaves them out.
	Members []GroupMember
	// Generation is higher for a group that was created again. The SQL fence checks it.
	Generation Token
}

// GroupMember is a member of a group.
type GroupMember struct {
	Lease  LeaseID
	Weight int
	// Quota is how many partitions it should have.
	Quota int
	// Partitions are the partitions that it keeps, and Surplus those that it must release.
	Partitions, Surplus Partitions
	// Asked is when it was asked to release Surplus, or zero if there is none.
	Asked time.Time
	Card  Card
	// Value is that of MemberValue.
	Value []byte
}

// GroupAdmin inspects and administers a partition group. To join it, use Client.Partitions.
type GroupAdmin struct {
	client *Client
	name   string
}

// Group returns a handle for the named group, without contacting the cluster.
func (c *Client) Group(name string) *GroupAdmin { return &GroupAdmin{client: c, name: name} }

// Info returns the group with its members and their assignments.
func (g *GroupAdmin) Info(ctx context.Context) (*GroupInfo, error) {
	res, err := call.Read(ctx, g.client.calls, procedures.GetGroup, &conclavev1.GetGroupRequest{Namespace: g.client.namespaceAddress(), Name: g.name})
	if err != nil {
		return nil, withOp(err, "get group %q", g.name)
	}
	return groupFrom(res.GetGroup()), nil
}

// Groups iterates over the groups that have members and whose names start with prefix, in order of
// name. It fetches one page at a time.
func (c *Client) Groups(ctx context.Context, prefix string) iter.Seq2[*GroupInfo, error] {
	return pages(ctx, c, procedures.ListGroups, func(last *conclavev1.Group) *conclavev1.ListGroupsRequest {
		return &conclavev1.ListGroupsRequest{Namespace: c.namespaceAddress(), Prefix: prefix, After: last.GetName(), Limit: pageSize}
	}, (*conclavev1.ListGroupsResponse).GetGroups, groupFrom, "list groups")
}

// Break removes a session from the group. Its guards fail at once, and its partitions are reassigned when
// it has left, or after one TTL. Reason and actor are part of the cause of its context.
func (g *GroupAdmin) Break(ctx context.Context, member LeaseID, reason, actor string) error {
	return g.breakMember(ctx, member, reason, actor, false)
}

// BreakNow is Break without waiting for the member, who may still be running.
func (g *GroupAdmin) BreakNow(ctx context.Context, member LeaseID, reason, actor string) error {
	return g.breakMember(ctx, member, reason, actor, true)
}

func (g *GroupAdmin) breakMember(ctx context.Context, member LeaseID, reason, actor string, now bool) error {
	req := &conclavev1.BreakMembershipRequest{
		Namespace: g.client.namespaceAddress(), Name: g.name, LeaseId: int64(member), Reason: reason, Actor: actor, Now: now,
	}
	_, err := call.Mutate(ctx, g.client.calls, procedures.BreakMembership, req, &req.RequestId)
	return withOp(err, "break a membership of group %q", g.name)
}

func groupFrom(g *conclavev1.Group) *GroupInfo {
	return &GroupInfo{Name: g.GetName(), Of: int(g.GetOf()), Size: int(g.GetSize()), Generation: Token(g.GetGeneration()), Members: each(g.GetMembers(), func(m *conclavev1.GroupMember) GroupMember {
		member := GroupMember{
			Lease: LeaseID(m.GetLeaseId()), Weight: int(m.GetWeight()), Quota: int(m.GetQuota()), Card: cardFrom(m.GetCard()), Value: valueBytes(m.GetValue()),
			Partitions: partitionsFrom(g.GetName(), m.GetPartitions()), Surplus: partitionsFrom(g.GetName(), m.GetSurplus()),
		}
		member.Asked = timeFrom(m.GetAsked())
		return member
	})}
}
