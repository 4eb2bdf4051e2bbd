package conclave

import (
	"context"
	"errors"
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

// Group is a group that this session can join for a share of its partitions.
type Group struct {
	session    *Session
	name       string
	of, weight int
}

// GroupOption configures a member of a group: Weight.
type GroupOption interface {
	applyGroup(*Group)
}

// Weight gives a member n times as many partitions as one of weight 1; up to 1000.
func Weight(n int) GroupOption { return groupWeight(n) }

type groupWeight int

func (w groupWeight) applyGroup(g *Group) { g.weight = int(w) }

// Partitions returns a handle for the named partition group, without contacting the cluster. The
// argument of is the number of partitions: at most 4096, and the same for all members.
func (s *Session) Partitions(name string, of int, opts ...GroupOption) *Group {
	g := &Group{session: s, name: name, of: of, weight: 1}
	for _, opt := range opts {
		opt.applyGroup(g)
	}
	return g
}

// Do joins the group and runs fn with the session's partitions. When they change, the context of fn
// ends. Once fn has returned, Do ignores its error and calls it again with the new ones. No partition
// is reassigned before that. While the session has none, fn does not run.
//
// If fn returns before a change, Do leaves the group and returns its error. It also ends with ctx,
// with the session, and if an administrator removes the session from the group; the *Error of a loss
// matches ErrLost. An error matches ErrNotStarted if fn has never run. A failure to leave is logged,
// and retried.
func (g *Group) Do(ctx context.Context, fn func(ctx context.Context, mine Partitions) error) (err error) {
	ran := false
	defer func() {
		if !ran {
			err = notStarted(err)
		}
	}()
	// The service accepts a second join after a break, but the first Do has yet to leave.
	if _, running := g.session.groups.LoadOrStore(g.name, nil); running {
		return withOp(&Error{Reason: "ALREADY_HELD", Message: "this session is already a member"}, "join group %q", g.name)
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
		switch left := withOp(g.depart(bounded), "leave group %q", g.name); {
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
		run := func(ctx context.Context, mine Partitions) error {
			ran = true
			return fn(ctx, mine)
		}
		if changed, err := g.work(ctx, share, t, &timeout, run); !changed {
			return err
		}
	}
}

// Confirm returns an error that matches ErrNotHeld if the session is not a member. A function of Do that
// is slow to return after a change can use it to learn of a break.
func (g *Group) Confirm(ctx context.Context) error {
	_, err := g.session.shareOf(ctx, g.name)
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
		err = fault.Interrupted(both, nil, false)
	case len(mine) < int(share.GetQuota()) && !pause.For(both, *timeout):
		*timeout -= time.Since(began)
		err = fault.Interrupted(both, nil, false)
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
		return nil, grant.NoToken()
	}
	return res.GetGroup().GetMembers()[0], nil
}

func (g *Group) join(ctx context.Context) error {
	s := g.session
	if g.of < 1 || g.weight < 1 {
		return fault.Invalidf("%d partitions with weight %d: both must be 1 or more", g.of, g.weight)
	}
	req := &conclavev1.JoinGroupRequest{
		Namespace: s.client.namespaceAddress(), Name: g.name, Of: uint32(narrow(g.of)), Weight: uint32(narrow(g.weight)), LeaseId: int64(s.id), Card: s.describe(""),
	}
	_, err := grant.Request[*conclavev1.JoinGroupRequest, *conclavev1.JoinGroupResponse]{
		Session: s.lease, Key: g.queueKey(), Method: procedures.JoinGroup, Req: req, Slot: &req.RequestId,
		GiveBack: func(ctx context.Context, _ *conclavev1.JoinGroupResponse) error {
			return s.lease.Release(ctx, g.leave, g.queueKey())
		},
	}.Do(ctx)
	return err
}

func (g *Group) queueKey() grant.QueueKey {
	return grant.QueueKey{Kind: conclavev1.Lost_KIND_PARTITIONS, Name: g.name}
}

// depart leaves the group, in the background if ctx ends first. The request would end a later
// membership too, so the session's next join waits for its response.
func (g *Group) depart(ctx context.Context) error {
	s := g.session
	if !s.lease.Queues.Enter(s.lease.Ctx, g.queueKey()) {
		return nil // the membership ends with the session
	}
	undone, left := s.lease.Queues.Abandon(g.queueKey()), make(chan error, 1)
	leave := func() {
		defer undone()
		left <- s.lease.Release(s.lease.Ctx, g.leave, g.queueKey())
	}
	if !s.lease.Start(leave) {
		undone()
		return nil
	}
	select {
	case err := <-left:
		return err
	case <-ctx.Done():
		return fault.Interrupted(ctx, nil, true)
	}
}

func (g *Group) leave(ctx context.Context, id *call.RequestID) error {
	req := &conclavev1.LeaveGroupRequest{Namespace: g.session.client.namespaceAddress(), Name: g.name, LeaseId: int64(g.session.id)}
	_, err := call.MutateAs(ctx, g.session.client.calls, id, procedures.LeaveGroup, req, &req.RequestId)
	return err
}
