package conclave

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/internal/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Barrier synchronizes the start and the end of a phase across processes. Each session is one party.
type Barrier struct {
	session *Session
	name    string
	parties int
	onLoss  OnLoss
}

// OnLoss is the policy for a round that loses a party, because the party's session ends or it gives
// up.
type OnLoss int32

const (
	// WaitOnLoss makes the other parties wait for a replacement. Any session can be the replacement before
	// the round has begun; afterwards it must have the same identity.
	WaitOnLoss = OnLoss(conclavev1.OnLoss_ON_LOSS_UNSPECIFIED)
	// BreakOnLoss ends the round for all parties.
	BreakOnLoss = OnLoss(conclavev1.OnLoss_ON_LOSS_BREAK)
	// ShrinkOnLoss lets the remaining parties continue.
	ShrinkOnLoss = OnLoss(conclavev1.OnLoss_ON_LOSS_SHRINK)
)

// BarrierOption configures a Barrier: WaitOnLoss, BreakOnLoss or ShrinkOnLoss.
type BarrierOption interface {
	applyBarrier(*Barrier)
}

func (l OnLoss) applyBarrier(b *Barrier) { b.onLoss = l }

// Barrier returns a handle for the named barrier, without contacting the cluster. All participants
// must pass the same number of parties, at most 1,000. Options are WaitOnLoss, which is the default,
// BreakOnLoss and ShrinkOnLoss.
func (s *Session) Barrier(name string, parties int, opts ...BarrierOption) *Barrier {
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
	s.awaitLossStream(ctx)
	req := &conclavev1.EnterBarrierRequest{
		Namespace: s.client.namespaceAddress(), Name: b.name, Parties: narrow(b.parties), OnLoss: conclavev1.OnLoss(b.onLoss),
		LeaseId: int64(s.id), WaitForever: true, Card: s.describe(""),
	}
	enter := standing[*conclavev1.EnterBarrierRequest, *conclavev1.EnterBarrierResponse]{
		session: s, key: b.line(), method: procedures.EnterBarrier, req: req, slot: &req.RequestId, withdraw: b.cancel,
		giveBack: func(ctx context.Context, res *conclavev1.EnterBarrierResponse) error {
			req := b.leaving(Token(res.GetRound()))
			req.Lost = true
			_, err := mutate(ctx, s.client, procedures.LeaveBarrier, req, &req.RequestId)
			return err
		},
	}
	t, err := enter.tenure(ctx, (*conclavev1.EnterBarrierResponse).GetRound)
	if err != nil {
		return nil, withOp(err, "enter barrier %q", b.name)
	}
	return &Round{t, b, t.grant.key.token}, nil
}

// Do runs fn in a round, and then waits until all others have left it. The context passed to
// fn is ctx, also canceled if the round is broken. If fn fails or panics, the party is lost.
func (b *Barrier) Do(ctx context.Context, fn func(ctx context.Context, r *Round) error) error {
	r, err := b.Enter(ctx)
	if err != nil {
		return notStarted(err)
	}
	done := false
	defer func() {
		if !done {
			_ = r.GiveUp(context.WithoutCancel(ctx)) // if that fails, the session is given up
		}
	}()
	both, stop := r.deriveContext(ctx)
	defer stop()
	if skipped := under(func() { err = fn(both, r) }, r.block()); skipped != nil {
		return notStarted(skipped)
	}
	if err != nil || r.outlasted() != nil {
		return blockError(err, r.lostUnderCode())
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
	b, err := r.barrier, r.lost()
	r.once.Do(func() {
		if err != nil {
			return
		}
		s := b.session
		defer s.grants.intend(r.grant, finishing)()
		req := b.leaving(r.number)
		req.WaitForever = true
		leave := standing[*conclavev1.LeaveBarrierRequest, *conclavev1.LeaveBarrierResponse]{
			session: s, key: b.line(), method: procedures.LeaveBarrier, req: req, slot: &req.RequestId, withdraw: b.cancel,
			giveBack: func(context.Context, *conclavev1.LeaveBarrierResponse) error { return nil },
		}
		switch _, err = leave.do(ctx); {
		case isReason(err, reasonNotHeld):
			err = r.ended(ctx)
		case err != nil && s.err() == nil && (ctx.Err() != nil || !isOutcome(err)):
			r.ensureLeft()
		}
		s.grants.remove(r.grant, ErrReleased)
	})
	return withOp(err, "leave barrier %q", b.name)
}

// ensureLeft leaves the round after a Leave that was interrupted or denied. It
// continues in the background after undoPatience.
func (r *Round) ensureLeft() {
	s := r.session
	ctx, cancel := context.WithTimeout(s.ctx, undoPatience)
	defer cancel()
	_ = s.leave(ctx, r.release(false), r.barrier.line()) // it is retried, or the session is given up
}

// ended returns why the round has ended without this party. The news may be on its way.
func (r *Round) ended(ctx context.Context) error {
	const patience = time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	select {
	case <-r.grant.ctx.Done():
		return r.lost()
	case <-ctx.Done():
		return &Error{Reason: reasonBroken, Message: "the round was broken"}
	}
}

// LeaveNow leaves the round without waiting for the others.
func (r *Round) LeaveNow(ctx context.Context) error { return r.quit(ctx, false) }

// GiveUp abandons the round. The party counts as lost, so the barrier's OnLoss policy applies.
func (r *Round) GiveUp(ctx context.Context) error { return r.quit(ctx, true) }

func (r *Round) quit(ctx context.Context, lost bool) error {
	return withOp(r.finish(ctx, r.release(lost)), "leave barrier %q", r.barrier.name)
}

// release returns the call that leaves the round without waiting.
func (r *Round) release(lost bool) func(context.Context, *requestID) error {
	return func(ctx context.Context, id *requestID) error {
		req := r.barrier.leaving(r.number)
		req.Lost = lost
		_, err := mutateAs(ctx, r.session.client, id, procedures.LeaveBarrier, req, &req.RequestId)
		return err
	}
}

func (b *Barrier) line() lineKey { return lineKey{kind: conclavev1.Lost_KIND_BARRIER, name: b.name} }

func (b *Barrier) leaving(round Token) *conclavev1.LeaveBarrierRequest {
	return &conclavev1.LeaveBarrierRequest{
		Namespace: b.session.client.namespaceAddress(), Name: b.name, Round: int64(round), LeaseId: int64(b.session.id),
	}
}

func (b *Barrier) cancel(ctx context.Context) error {
	c := b.session.client
	req := &conclavev1.CancelBarrierRequest{Namespace: c.namespaceAddress(), Name: b.name, LeaseId: int64(b.session.id)}
	_, err := mutate(ctx, c, procedures.CancelBarrier, req, &req.RequestId)
	return err
}
