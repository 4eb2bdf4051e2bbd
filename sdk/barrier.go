package conclave

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// Barrier synchronizes the start and the end of a phase across processes. Each session is one party.
type Barrier struct {
	session *Session
	opens   []SessionOption // of the session that BarrierAdmin opens
	name    string
	parties int
	onLoss  OnLoss
}

// OnLoss is the policy for a round that loses a party, because the party's session ends or it gives
// up.
type OnLoss int32

const (
	// WaitOnLoss makes the other parties wait for a replacement. Any session can be the replacement before
	// the round has begun; afterwards it must have the same identity (guarantee W7).
	WaitOnLoss = OnLoss(conclavev1.OnLoss_ON_LOSS_UNSPECIFIED)
	// BreakOnLoss ends the round for all parties.
	BreakOnLoss = OnLoss(conclavev1.OnLoss_ON_LOSS_BREAK)
	// ShrinkOnLoss lets the remaining parties continue. Each party needs its own identity; see WithIdentity.
	ShrinkOnLoss = OnLoss(conclavev1.OnLoss_ON_LOSS_SHRINK)
)

// BarrierOption configures a Barrier: WaitOnLoss, BreakOnLoss or ShrinkOnLoss. The methods of Client.Barrier also
// take any SessionOption.
type BarrierOption interface {
	applyBarrier(*Barrier)
}

func (l OnLoss) applyBarrier(b *Barrier) { b.onLoss = l }

// Barrier returns a handle with which this session is a party of the named barrier, without contacting the
// cluster. See BarrierAdmin.Enter.
func (s *Session) Barrier(name string, parties int, opts ...BarrierOption) *Barrier {
	return newBarrier(s, name, parties, opts)
}

func newBarrier(s *Session, name string, parties int, opts []BarrierOption) *Barrier {
	b := &Barrier{session: s, name: name, parties: parties}
	for _, opt := range opts {
		opt.applyBarrier(b)
	}
	return b
}

// Round is a round of a barrier that this session is in.
type Round struct {
	tenure
	barrier *Barrier
	number  Token
}

// Enter waits until all parties have entered. A later arrival joins the next round. If ctx ends, the
// party is lost. ErrWaitCanceled means that the round was broken.
func (b *Barrier) Enter(ctx context.Context) (*Round, error) {
	s := b.session
	if len(b.opens) > 0 && s.closeOwn == nil {
		return nil, withOp(errSessionOption, "enter barrier %q", b.name)
	}
	s.lease.AwaitLossStream(ctx)
	req := &conclavev1.EnterBarrierRequest{
		Namespace: s.client.namespaceAddress(), Name: b.name, Parties: narrow(b.parties), OnLoss: conclavev1.OnLoss(b.onLoss),
		LeaseId: int64(s.id), WaitForever: true, Card: s.describe(""),
	}
	enter := grant.Request[*conclavev1.EnterBarrierRequest, *conclavev1.EnterBarrierResponse]{
		Session: s.lease, Name: b.name, Method: procedures.EnterBarrier, Req: req, IDField: &req.RequestId, Waits: true, Queues: []grant.QueueKey{b.queueKey()},
	}
	defer s.lease.Keeper.RenewEarly()() // the round may wait for a renewal (guarantee W8)
	res, granted, err := enter.Acquire(ctx, func(res *conclavev1.EnterBarrierResponse) []grant.Key {
		return []grant.Key{{Kind: conclavev1.Lost_KIND_BARRIER, Name: b.name, Token: res.GetRound()}}
	})
	if err == nil {
		err = granted[0].Err()
	}
	if err != nil {
		return nil, withOp(err, "enter barrier %q", b.name)
	}
	return &Round{s.tenure(granted[0]).observedAs(kindBarrier), b, Token(res.GetRound())}, nil
}

// Do runs fn in a round, and then waits until all others have left it. The context passed to
// fn is ctx, also canceled if the round is broken. If fn fails or panics, the party is lost.
func (b *Barrier) Do(ctx context.Context, fn func(ctx context.Context, r *Round) error) error {
	r, err := b.Enter(ctx)
	if err != nil {
		return notStarted(err)
	}
	return r.run(ctx, fn)
}

func (r *Round) run(ctx context.Context, fn func(ctx context.Context, r *Round) error) (err error) {
	done := false
	inner, observed := r.observeBlock(ctx)
	defer func() {
		observed(errUnfinished, r.grant.LostUnderCode()) // unless the function has returned
		if !done {
			bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), grant.ReleaseTimeout)
			defer cancel()
			_ = r.GiveUp(bounded) // if that fails, the session is given up
		}
	}()
	both, stop := r.grant.DeriveContext(inner)
	defer stop()
	if skipped := grant.Under(func() { err = fn(both, r) }, r.grant.NewBlock()); skipped != nil {
		return notStarted(skipped)
	}
	observed(err, r.grant.LostUnderCode())
	if err != nil || r.grant.Outlasted() != nil {
		return blockError(err, r.grant.LostUnderCode())
	}
	done = true
	if err = r.Leave(ctx); errors.Is(err, ErrLost) {
		return blockError(nil, err)
	}
	return err
}

// Number returns the number of the round, which is greater than those before it.
func (r *Round) Number() Token { return r.number }

// Leave leaves the round and waits until all other parties have left. If ctx ends, this party still
// counts as having left.
func (r *Round) Leave(ctx context.Context) error {
	defer r.closeOwnSession()
	b, err := r.barrier, r.grant.Lost()
	r.grant.Once.Do(func() {
		if err != nil {
			return
		}
		s := b.session
		defer s.lease.Grants.Intend(r.grant, grant.Finishing)()
		req := b.leaving(r.number)
		req.WaitForever = true
		leave := grant.Request[*conclavev1.LeaveBarrierRequest, *conclavev1.LeaveBarrierResponse]{
			Session: s.lease, Name: b.name, Method: procedures.LeaveBarrier, Req: req, IDField: &req.RequestId, Waits: true, Queues: []grant.QueueKey{b.queueKey()},
		}
		switch _, err = leave.Do(ctx); {
		case fault.Is(err, fault.NotHeld):
			err = r.ended(ctx)
		case err != nil && s.lease.Err() == nil && (ctx.Err() != nil || !fault.IsOutcome(err)):
			r.ensureLeft()
		}
		r.grant.End(ErrReleased)
	})
	return withOp(err, "leave barrier %q", b.name)
}

// ensureLeft leaves the round after a Leave that was interrupted or denied. It
// continues in the background after UndoTimeout.
func (r *Round) ensureLeft() {
	s := r.session
	ctx, cancel := context.WithTimeout(s.lease.Ctx, grant.UndoTimeout)
	defer cancel()
	_ = s.lease.Release(ctx, r.release(false), r.barrier.queueKey()) // it is retried, or the session is given up
}

// ended returns why the round has ended without this party. The loss may still be on its way.
func (r *Round) ended(ctx context.Context) error {
	const timeout = time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case <-r.grant.Ctx.Done():
		return r.grant.Lost()
	case <-ctx.Done():
		return &Error{Reason: fault.Broken, Message: "the round was broken"}
	}
}

// LeaveNow leaves the round without waiting for the others.
func (r *Round) LeaveNow(ctx context.Context) error { return r.quit(ctx, false) }

// GiveUp abandons the round. The party counts as lost, so the barrier's OnLoss policy applies.
func (r *Round) GiveUp(ctx context.Context) error { return r.quit(ctx, true) }

func (r *Round) quit(ctx context.Context, lost bool) error {
	defer r.closeOwnSession()
	return withOp(r.grant.Release(ctx, r.release(lost)), "leave barrier %q", r.barrier.name)
}

// closeOwnSession closes the session if the client has opened it for this round.
func (r *Round) closeOwnSession() {
	if r.session.closeOwn != nil {
		r.session.closeOwn()
	}
}

// release returns the call that leaves the round without waiting.
func (r *Round) release(lost bool) func(context.Context, *call.RequestID) error {
	return func(ctx context.Context, id *call.RequestID) error {
		req := r.barrier.leaving(r.number)
		req.Lost = lost
		_, err := call.MutateAs(ctx, r.session.client.calls, id, procedures.LeaveBarrier, req, &req.RequestId)
		return err
	}
}

func (b *Barrier) queueKey() grant.QueueKey {
	return grant.QueueKey{Kind: conclavev1.Lost_KIND_BARRIER, Name: b.name}
}

func (b *Barrier) leaving(round Token) *conclavev1.LeaveBarrierRequest {
	return &conclavev1.LeaveBarrierRequest{
		Namespace: b.session.client.namespaceAddress(), Name: b.name, Round: int64(round), LeaseId: int64(b.session.id),
	}
}

// BarrierInfo describes a barrier.
type BarrierInfo struct {
	Name string
	// Rounds are the rounds that have parties, oldest first.
	Rounds []RoundInfo
}

// RoundInfo describes a round of a barrier.
type RoundInfo struct {
	Number  Token
	Parties int
	OnLoss  OnLoss
	// Begun reports whether all parties have entered.
	Begun bool
	// Inside counts the parties that have entered and not left. Leaving counts those that have left and
	// are waiting for the others.
	Inside, Leaving int
	// Missing has the identities of lost parties that the others wait for.
	Missing []string
	// Who lists the parties. Client.Barriers omits them.
	Who []Party
}

// Party is a participant in a round.
type Party struct {
	Lease LeaseID
	Card  Card
	// Leaving reports whether the party has left and is waiting for the others.
	Leaving bool
}

// BarrierAdmin enters, inspects and administers a barrier.
type BarrierAdmin struct {
	client *Client
	name   string
}

// Barrier returns a handle for the named barrier, without contacting the cluster.
func (c *Client) Barrier(name string) *BarrierAdmin { return &BarrierAdmin{client: c, name: name} }

// Enter is Barrier.Enter for a new party, whose session lasts until it leaves the round or gives up. All
// parties must pass the same number, at most 1,000. The default policy is WaitOnLoss.
func (a *BarrierAdmin) Enter(ctx context.Context, parties int, opts ...BarrierOption) (_ *Round, err error) {
	b := newBarrier(nil, a.name, parties, opts)
	if b.session, err = a.client.openOwn(ctx, b.opens); err != nil {
		return nil, err
	}
	r, err := b.Enter(ctx)
	if err != nil {
		b.session.closeOwn()
	}
	return r, err
}

// Do is Barrier.Do for a new party; see Enter.
func (a *BarrierAdmin) Do(ctx context.Context, parties int, fn func(ctx context.Context, r *Round) error, opts ...BarrierOption) error {
	r, err := a.Enter(ctx, parties, opts...)
	if err != nil {
		return notStarted(err)
	}
	return r.run(ctx, fn)
}

// Info returns the barrier with its first 100 parties.
func (a *BarrierAdmin) Info(ctx context.Context) (*BarrierInfo, error) {
	b, err := a.client.getBarrier(ctx, a.name, 0)
	if err != nil {
		return nil, withOp(err, "get barrier %q", a.name)
	}
	return barrierFrom(b), nil
}

func (c *Client) getBarrier(ctx context.Context, name string, parties int32) (*conclavev1.Barrier, error) {
	res, err := call.Read(ctx, c.calls, procedures.GetBarrier, &conclavev1.GetBarrierRequest{Namespace: c.namespaceAddress(), Name: name, Parties: parties})
	return res.GetBarrier(), err
}

// Barriers iterates over the barriers that have parties and whose names start with prefix, in order of
// name. It fetches one page at a time.
func (c *Client) Barriers(ctx context.Context, prefix string) iter.Seq2[*BarrierInfo, error] {
	return pages(ctx, c, procedures.ListBarriers, func(last *conclavev1.Barrier) *conclavev1.ListBarriersRequest {
		return &conclavev1.ListBarriersRequest{Namespace: c.namespaceAddress(), Prefix: prefix, After: last.GetName(), Limit: pageSize}
	}, (*conclavev1.ListBarriersResponse).GetBarriers, barrierFrom, "list barriers")
}

// Break ends all rounds of the barrier, and returns how many parties were in them. The parties receive
// the reason and the actor.
func (a *BarrierAdmin) Break(ctx context.Context, reason, actor string) (int, error) {
	req := &conclavev1.BreakBarrierRequest{Namespace: a.client.namespaceAddress(), Name: a.name, Reason: reason, Actor: actor}
	res, err := call.Mutate(ctx, a.client.calls, procedures.BreakBarrier, req, &req.RequestId)
	return int(res.GetParties()), withOp(err, "break barrier %q", a.name)
}

func barrierFrom(b *conclavev1.Barrier) *BarrierInfo {
	return &BarrierInfo{Name: b.GetName(), Rounds: each(b.GetRounds(), func(r *conclavev1.BarrierRound) RoundInfo {
		return RoundInfo{
			Number: Token(r.GetRound()), Parties: int(r.GetParties()), OnLoss: OnLoss(r.GetOnLoss()), Begun: r.GetBegun(),
			Inside: int(r.GetInside()), Leaving: int(r.GetLeaving()), Missing: r.GetMissing(),
			Who: each(r.GetWho(), func(p *conclavev1.BarrierParty) Party {
				return Party{Lease: LeaseID(p.GetLeaseId()), Card: cardFrom(p.GetCard()), Leaving: p.GetLeaving()}
			}),
		}
	})}
}

// Gate blocks its waiters until it is opened. It is stored as the counter with the same name: 0 is
// closed and 1 or more is open, so a new gate is closed.
type Gate struct{ counter *Counter }

// Gate returns a handle for the named gate, without contacting the cluster.
func (c *Client) Gate(name string) *Gate { return &Gate{c.Counter(name)} }

// Open opens the gate and releases all waiters.
func (g *Gate) Open(ctx context.Context) error {
	_, err := g.counter.Set(ctx, 1)
	return err
}

// Close closes the gate, so that later calls of Wait block.
func (g *Gate) Close(ctx context.Context) error {
	_, err := g.counter.Set(ctx, 0)
	return err
}

// Wait waits until the gate is open.
func (g *Gate) Wait(ctx context.Context, opts ...SessionOption) error {
	_, err := g.counter.Wait(ctx, 1, opts...)
	return err
}

// WaitForGate is Gate.Wait in this session.
func (s *Session) WaitForGate(ctx context.Context, name string) error {
	_, err := s.WaitForCounter(ctx, name, 1)
	return err
}
