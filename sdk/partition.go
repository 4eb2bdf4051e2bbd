package conclave

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// shareTimeout is how long a member waits for the rest of its quota before it begins with a
// part of it. Most comes within moments, and each change starts the work anew.
const shareTimeout = time.Second

// These are the errors of partitions.
var (
	// ErrPartitionsDiffer means that the group has a different number of partitions, which is in
	// Error.Value.
	ErrPartitionsDiffer = fault.NewSentinel("the group has a different number of partitions", "PARTITIONS_DIFFER")
	// ErrPartitionsChanged is the cause of the context in Group.Do when the member is rebalanced.
	ErrPartitionsChanged = fault.ErrPartitionsChanged
)

// Group is a group that the caller can join for a share of its partitions.
type Group struct {
	client     *Client
	session    *Session // nil unless it is explicit
	name       string
	of, weight int

	// Without a session, Do opens one with these options. member is the group in the latest.
	opens  []SessionOption
	member atomic.Pointer[Group]
}

// GroupOption configures a member of a group: Weight. Client.Partitions also takes any SessionOption.
type GroupOption interface {
	applyGroup(*Group)
}

// Weight gives a member n times as many partitions as one of weight 1; up to 1000.
func Weight(n int) GroupOption { return groupWeight(n) }

type groupWeight int

func (w groupWeight) applyGroup(g *Group) { g.weight = int(w) }

// Partitions returns a handle for the named partition group, without contacting the cluster. The
// argument of is the number of partitions: at most 4096, and the same for all members.
func (c *Client) Partitions(name string, of int, opts ...GroupOption) *Group {
	g := &Group{client: c, name: name, of: of, weight: 1}
	for _, opt := range opts {
		opt.applyGroup(g)
	}
	return g
}

// Partitions is Client.Partitions with this session as the member.
func (s *Session) Partitions(name string, of int, opts ...GroupOption) *Group {
	g := s.client.Partitions(name, of, opts...)
	g.session = s
	return g
}

// Do joins the group and runs fn with the member's partitions. When they change, the context of fn
// ends. Once fn has returned, Do ignores its error and calls it again with the new ones. No partition
// is reassigned before that. While the member has none, fn does not run.
//
// If fn returns before a change, Do leaves the group and returns its error. It also ends with ctx,
// with an explicit session, and if an administrator removes the member; the *Error of a loss
// matches ErrLost. Without an explicit session, each call is a member of its own, and joins again after an
// outage. An error matches ErrNotStarted if fn has never run. A failure to leave is logged, and retried.
func (g *Group) Do(ctx context.Context, fn func(ctx context.Context, mine Partitions) error) (err error) {
	ran := false
	run := func(ctx context.Context, mine Partitions) error {
		ran = true
		return fn(ctx, mine)
	}
	switch {
	case g.session == nil:
		err = g.client.inOwnSessions(ctx, g.opens, func(s *Session) error {
			member := s.Partitions(g.name, g.of, Weight(g.weight))
			g.member.Store(member)
			return member.serve(ctx, run)
		})
	case len(g.opens) > 0:
		err = withOp(errSessionOption, "join group %q", g.name)
	default:
		err = g.serve(ctx, run)
	}
	if !ran {
		return notStarted(err)
	}
	return err
}

// serve is Do in the group's session.
func (g *Group) serve(ctx context.Context, fn func(ctx context.Context, mine Partitions) error) (err error) {
	// The service accepts a second join after a break, but the first Do has yet to leave.
	if _, running := g.session.groups.LoadOrStore(g.name, nil); running {
		return withOp(&Error{Reason: fault.AlreadyHeld, Message: "this session is already a member"}, "join group %q", g.name)
	}
	defer g.session.groups.Delete(g.name)
	if err := g.join(ctx); err != nil {
		return withOp(err, "join group %q", g.name)
	}
	defer func() {
		if g.session.lease.Err() != nil {
			return
		}
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), grant.ReleaseTimeout)
		defer cancel()
		switch left := withOp(g.session.lease.Release(bounded, g.leave, g.queueKey()), "leave group %q", g.name); {
		case left != nil && !fault.IsLoss(left):
			g.session.client.calls.Warnings.Warn(releaseFailed, "session", g.session.id, "error", left)
		case err == nil:
			err = blockError(nil, left)
		}
	}()
	timeout := shareTimeout
	for {
		share, t, err := g.admitShare(ctx)
		if err != nil {
			return withOp(err, "get the partitions of %q", g.name)
		}
		if changed, err := g.work(ctx, share, t, &timeout, fn); !changed {
			return err
		}
	}
}

// Confirm returns an error that matches ErrNotHeld if the session is not a member. A function of Do that
// is slow to return after a change can use it to learn of a break. Without an explicit session, it
// checks the member that has joined last through g.
func (g *Group) Confirm(ctx context.Context) (err error) {
	if s := cmp.Or(g.member.Load(), g).session; s != nil {
		_, err = s.shareOf(ctx, g.name)
	} else {
		err = &Error{Reason: fault.NotHeld, Message: "it has not joined"}
	}
	return withOp(err, "confirm the membership of %q", g.name)
}

// work runs fn until it returns or the share changes.
func (g *Group) work(ctx context.Context, share *conclavev1.GroupMember, t tenure, timeout *time.Duration, fn func(context.Context, Partitions) error) (changed bool, err error) {
	defer t.grant.End(ErrReleased)
	both, stop := t.grant.DeriveContext(ctx)
	defer stop()

	mine, began := partitionsFrom(g.name, share.GetPartitions()), time.Now()
	switch {
	case len(mine) == 0, t.grant.Err() != nil, grant.UnderLostGrant(ctx):
		<-both.Done()
		err = call.ContextError(both)
	case len(mine) < int(share.GetQuota()) && !pause.For(both, *timeout):
		*timeout -= time.Since(began)
		err = call.ContextError(both)
	default:
		inner, observed := t.observeBlock(both)
		defer observed(errUnfinished, nil) // unless the function returns
		if skipped := grant.Under(func() { err = fn(inner, mine) }, t.grant.NewBlock()); skipped != nil {
			err = skipped
		}
		observed(err, t.grant.LostUnderCode())
		*timeout = shareTimeout
	}
	lost := t.grant.LostUnderCode()
	switch {
	case ctx.Err() == nil && errors.Is(lost, ErrPartitionsChanged):
		return true, nil
	case ctx.Err() != nil && err != nil, errors.Is(lost, ErrPartitionsChanged):
		lost = nil
	}
	return false, blockError(err, lost)
}

// admitShare returns the member's share, and records it as a grant.
func (g *Group) admitShare(ctx context.Context) (*conclavev1.GroupMember, tenure, error) {
	s := g.session
	ctx, stop := call.Joined(ctx, s.lease.Ctx)
	defer stop()
	from := grant.Origin{Sent: s.lease.Deadline.Now()}
	share, err := g.share(ctx)
	if err != nil {
		return nil, tenure{}, err
	}
	granted, err := s.lease.Admit(ctx, from, grant.Key{Kind: conclavev1.Lost_KIND_PARTITIONS, Name: g.name, Token: share.GetRevision()})
	if err != nil {
		return nil, tenure{}, err
	}
	return share, s.tenure(granted[0]).observedAs(kindPartitions), nil
}

// share returns what the member has, after it has let go of what it should. Nothing runs on its
// partitions meanwhile.
func (g *Group) share(ctx context.Context) (*conclavev1.GroupMember, error) {
	s := g.session
	for {
		share, err := s.shareOf(ctx, g.name)
		if err != nil || len(share.GetSurplus()) == 0 {
			return share, err
		}
		req := &conclavev1.YieldPartitionsRequest{
			Namespace: s.client.namespaceAddress(), Name: g.name, LeaseId: int64(s.id), Partitions: share.GetSurplus(),
		}
		if _, err := call.Mutate(ctx, s.client.calls, procedures.YieldPartitions, req, &req.RequestId); err != nil {
			return nil, err
		}
	}
}

// shareOf returns the session as a member of a group, or an error that matches ErrNotHeld.
func (s *Session) shareOf(ctx context.Context, name string) (*conclavev1.GroupMember, error) {
	res, err := call.Read(ctx, s.client.calls, procedures.GetGroup, &conclavev1.GetGroupRequest{
		Namespace: s.client.namespaceAddress(), Name: name, LeaseId: int64(s.id),
	})
	if err != nil {
		return nil, err
	}
	if len(res.GetGroup().GetMembers()) != 1 {
		return nil, s.lease.NoToken()
	}
	return res.GetGroup().GetMembers()[0], nil
}

func (g *Group) join(ctx context.Context) error {
	s := g.session
	if g.of < 1 || g.weight < 1 {
		return invalidf("%d partitions with weight %d: both must be 1 or more", g.of, g.weight)
	}
	req := &conclavev1.JoinGroupRequest{
		Namespace: s.client.namespaceAddress(), Name: g.name, Of: uint32(narrow(g.of)), Weight: uint32(narrow(g.weight)), LeaseId: int64(s.id), Card: s.describe(""),
	}
	_, err := grant.Request[*conclavev1.JoinGroupRequest, *conclavev1.JoinGroupResponse]{
		Session: s.lease, Name: g.name, Method: procedures.JoinGroup, Req: req, IDField: &req.RequestId, Queues: []grant.QueueKey{g.queueKey()},
		Revert: func(ctx context.Context) error { return s.lease.Release(ctx, g.leave, g.queueKey()) },
	}.Do(ctx)
	return err
}

func (g *Group) queueKey() grant.QueueKey {
	return grant.QueueKey{Kind: conclavev1.Lost_KIND_PARTITIONS, Name: g.name}
}

func (g *Group) leave(ctx context.Context, id *call.RequestID) error {
	req := &conclavev1.LeaveGroupRequest{Namespace: g.session.client.namespaceAddress(), Name: g.name, LeaseId: int64(g.session.id)}
	_, err := call.MutateAs(ctx, g.session.client.calls, id, procedures.LeaveGroup, req, &req.RequestId)
	return err
}

// Partition is one of the partitions that a group divides.
type Partition struct {
	// Number counts from 0.
	Number int
	// Token is the fencing token, which is greater than those of the partition's earlier owners.
	Token Token

	group string
}

// Guard makes a write fail with ErrGuardFailed unless the partition is still assigned with this token.
func (p Partition) Guard() Guard { return PartitionGuard(p.group, p.Number, p.Token) }

// Partitions lists the partitions of a group member, in ascending order.
type Partitions []Partition

// String returns the numbers, e.g. "0-15,40".
func (p Partitions) String() string {
	var ranges []string
	for i := 0; i < len(p); i++ {
		text, first := fmt.Sprint(p[i].Number), i
		for i+1 < len(p) && p[i+1].Number == p[i].Number+1 {
			i++
		}
		if i > first {
			text += fmt.Sprintf("-%d", p[i].Number)
		}
		ranges = append(ranges, text)
	}
	return strings.Join(ranges, ",")
}

// GroupInfo describes a group.
type GroupInfo struct {
	Name string
	// Of is how many partitions it divides, 0 if it has no members.
	Of int
	// Size is how many members it has.
	Size int
	// Members are in the order in which they joined. Client.Groups leaves them out.
	Members []GroupMember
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
	return &GroupInfo{Name: g.GetName(), Of: int(g.GetOf()), Size: int(g.GetSize()), Members: each(g.GetMembers(), func(m *conclavev1.GroupMember) GroupMember {
		member := GroupMember{
			Lease: LeaseID(m.GetLeaseId()), Weight: int(m.GetWeight()), Quota: int(m.GetQuota()), Card: cardFrom(m.GetCard()),
			Partitions: partitionsFrom(g.GetName(), m.GetPartitions()), Surplus: partitionsFrom(g.GetName(), m.GetSurplus()),
		}
		member.Asked = timeFrom(m.GetAsked())
		return member
	})}
}

func partitionsFrom(group string, ranges []*conclavev1.PartitionRange) (all Partitions) {
	for _, r := range ranges {
		for number := int(r.GetFirst()); number <= int(r.GetLast()); number++ {
			all = append(all, Partition{Number: number, Token: Token(r.GetToken()), group: group})
		}
	}
	return all
}
