package conclave

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/fencing"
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
	value      string

	// Without a session, Do opens one with these options. member is the group in the latest.
	opens  []SessionOption
	member atomic.Pointer[Group]
}

// GroupOption configures a member of a group: Weight or MemberValue. Client.Partitions also takes any SessionOption.
type GroupOption interface {
	applyGroup(*Group)
}

// Weight gives a member n times as many partitions as one of weight 1; up to 1000.
func Weight(n int) GroupOption { return groupWeight(n) }

type groupWeight int

func (w groupWeight) applyGroup(g *Group) { g.weight = int(w) }

// MemberValue sets what Group.Observe reports about a member, such as its address; up to 1 KiB.
func MemberValue(value string) GroupOption { return groupValue(value) }

type groupValue string

func (v groupValue) applyGroup(g *Group) { g.value = string(v) }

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
func (g *Group) Do(ctx context.Context, fn func(ctx context.Context, mine Partitions) error) error {
	ran := false
	err := g.participate(ctx, func(m *membership) error {
		return m.runShares(ctx, func(ctx context.Context, mine Partitions) error {
			ran = true
			return fn(ctx, mine)
		})
	})
	if !ran {
		return notStarted(err)
	}
	return err
}

// participate calls run for each membership: once in an explicit session, and otherwise again after an outage.
func (g *Group) participate(ctx context.Context, run func(*membership) error) error {
	switch {
	case g.session == nil:
		return g.client.inOwnSessions(ctx, g.opens, func(s *Session) error {
			member := s.Partitions(g.name, g.of, Weight(g.weight), MemberValue(g.value))
			g.member.Store(member)
			return member.serve(ctx, run)
		})
	case len(g.opens) > 0:
		return withOp(errSessionOption, "join group %q", g.name)
	}
	return g.serve(ctx, run)
}

// membership is the time from a join to the leave.
type membership struct {
	*Group
	// held is set by the first read. Unlike the grant of a share, it outlasts a rebalance.
	held       *grant.Grant
	generation int64
}

// serve joins the group in its session, and leaves it after run.
func (g *Group) serve(ctx context.Context, run func(*membership) error) (err error) {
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
	m := &membership{Group: g}
	defer func() {
		if m.held != nil {
			m.held.End(ErrReleased)
		}
	}()
	return run(m)
}

// runShares calls fn for one share after the other.
func (m *membership) runShares(ctx context.Context, fn func(context.Context, Partitions) error) error {
	timeout := shareTimeout
	for {
		share, t, err := m.nextShare(ctx)
		if err != nil {
			return withOp(err, "get the partitions of %q", m.name)
		}
		if changed, err := m.work(ctx, share, t, &timeout, fn); !changed {
			return err
		}
	}
}

// Confirm returns an error that matches ErrNotHeld if the session is not a member. A function of Do that
// is slow to return after a change can use it to learn of a break. Without an explicit session, it
// checks the member that has joined last through g.
func (g *Group) Confirm(ctx context.Context) (err error) {
	if s := cmp.Or(g.member.Load(), g).session; s != nil {
		_, err = s.shareOf(ctx, g.name, 0)
	} else {
		err = &Error{Reason: fault.NotHeld, Message: "it has not joined"}
	}
	return withOp(err, "confirm the membership of %q", g.name)
}

// work runs fn until it returns or the share changes.
func (m *membership) work(ctx context.Context, share *conclavev1.GroupMember, t tenure, timeout *time.Duration, fn func(context.Context, Partitions) error) (changed bool, err error) {
	defer t.grant.End(ErrReleased)
	both, stop := t.grant.DeriveContext(ctx)
	defer stop()

	mine, began := partitionsFrom(m.name, share.GetPartitions()), time.Now()
	switch {
	case len(mine) == 0, t.grant.Err() != nil, grant.UnderLostGrant(ctx):
		<-both.Done()
		err = call.ContextError(both)
	case len(mine) < int(share.GetQuota()) && !pause.For(both, *timeout):
		*timeout -= time.Since(began)
		err = call.ContextError(both)
	default:
		defer m.fence(mine)()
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
	case errors.Is(lost, ErrPartitionsChanged) && errors.Is(err, ErrPartitionsChanged):
		return false, call.ContextError(ctx)
	case ctx.Err() != nil && err != nil, errors.Is(lost, ErrPartitionsChanged):
		lost = nil
	}
	return false, blockError(err, lost)
}

// fence lets the SQL fence accept partitions, until end is called or the membership is lost.
func (m *membership) fence(all Partitions) (end func()) {
	life, cancel := context.WithCancelCause(m.held.Ctx)
	held := &fencing.Membership{Life: grant.Live(life, func() { _ = m.held.Err() }), Namespace: m.client.NamespaceAddress(), Generation: m.generation}
	for i := range all {
		all[i].held, all[i].fenced = held, fencing.NewPartition(m.held, held, all[i].Number, int64(all[i].Token))
	}
	return func() { cancel(ErrReleased) }
}

// nextShare returns what the member has, after it has yielded its surplus. Nothing runs on its partitions meanwhile.
func (m *membership) nextShare(ctx context.Context) (*conclavev1.GroupMember, tenure, error) {
	ctx, stop := call.Joined(ctx, m.session.lease.Ctx)
	defer stop()
	for {
		share, version, err := m.read(ctx, 0)
		if err != nil {
			return nil, tenure{}, err
		}
		if len(share.GetSurplus()) == 0 {
			return share, m.session.tenure(version).observedAs(kindPartitions), nil
		}
		version.End(ErrReleased)
		if err := m.yield(ctx, share.GetSurplus(), false); err != nil {
			return nil, tenure{}, err
		}
	}
}

// read returns the member's share without the partitions up to a revision, and a grant that ends at its next change.
func (m *membership) read(ctx context.Context, after int64) (*conclavev1.GroupMember, *grant.Grant, error) {
	s := m.session
	from := grant.Origin{Sent: s.lease.Deadline.Now()}
	group, err := s.shareOf(ctx, m.name, after)
	if err != nil {
		return nil, nil, err
	}
	share := group.GetMembers()[0]
	keys := []grant.Key{{Kind: conclavev1.Lost_KIND_PARTITIONS, Name: m.name, Token: share.GetRevision()}}
	if m.held == nil {
		keys = append(keys, keys[0])
		keys[1].Slot = 1
	}
	granted, err := s.lease.Admit(ctx, from, keys...)
	if err != nil {
		return nil, nil, err
	}
	if m.generation = group.GetGeneration(); m.held == nil {
		m.held = granted[1]
	}
	version, held := granted[0], m.held
	context.AfterFunc(version.Ctx, func() { // only the share's loss is pushed
		if lost := version.Err(); errors.Is(lost, ErrLost) {
			held.End(lost)
		}
	})
	return share, version, nil
}

func (m *membership) yield(ctx context.Context, partitions []*conclavev1.PartitionRange, leaving bool) error {
	req := &conclavev1.YieldPartitionsRequest{
		Namespace: m.client.namespaceAddress(), Name: m.name, LeaseId: int64(m.session.id), Partitions: partitions, Leaving: leaving,
	}
	_, err := call.Mutate(ctx, m.client.calls, procedures.YieldPartitions, req, &req.RequestId)
	return err
}

// shareOf returns a group with the session as its only member, or an error that matches ErrNotHeld.
func (s *Session) shareOf(ctx context.Context, name string, after int64) (*conclavev1.Group, error) {
	res, err := call.Read(ctx, s.client.calls, procedures.GetGroup, &conclavev1.GetGroupRequest{
		Namespace: s.client.namespaceAddress(), Name: name, LeaseId: int64(s.id), AfterRevision: after,
	})
	if err != nil {
		return nil, err
	}
	if len(res.GetGroup().GetMembers()) != 1 {
		return nil, s.lease.NoToken()
	}
	return res.GetGroup(), nil
}

func (g *Group) join(ctx context.Context) error {
	s := g.session
	if g.of < 1 || g.weight < 1 {
		return invalidf("%d partitions with weight %d: both must be 1 or more", g.of, g.weight)
	}
	req := &conclavev1.JoinGroupRequest{
		Namespace: s.client.namespaceAddress(), Name: g.name, Of: uint32(narrow(g.of)), Weight: uint32(narrow(g.weight)), LeaseId: int64(s.id), Card: s.describe(""),
	}
	if g.value != "" {
		req.Value = textValue(g.value)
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
