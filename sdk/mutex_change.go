package conclave

import (
	"context"
	"errors"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// This file converts a hold between shared and exclusive.

// Upgrade converts a shared hold to an exclusive one with a new token. If the mutex was locked with
// Upgradable, it waits for the other holders to release it. Otherwise it fails with ErrDeadlock if
// there are other holders, because two upgrades could wait for each other forever. If Upgrade fails,
// the hold remains shared.
func (h *Hold) Upgrade(ctx context.Context) error {
	return withOp(h.change(ctx, true), "upgrade mutex %q", h.mutex.name)
}

// Downgrade converts an exclusive hold to a shared one with the same token. A downgrade cannot be
// undone, so if it fails with ErrOutcomeUnknown, the hold is lost: its context is done, and it is
// released in the background, in Do after the function has returned. Other errors leave it unchanged.
func (h *Hold) Downgrade(ctx context.Context) error {
	return withOp(h.change(ctx, false), "downgrade mutex %q", h.mutex.name)
}

func (h *Hold) change(ctx context.Context, alone bool) error {
	if lost := h.grant.Err(); lost != nil {
		return lost
	}
	s := h.session
	req := &conclavev1.ChangeLockRequest{
		Namespace: s.client.namespaceAddress(),
		Hold:      h.Ref().proto(),
		Alone:     alone,
		Ask:       s.lease.Asks.Add(1),
		Keeps:     s.keptIn(ctx),
		Separate:  s.shared(),
	}
	if req.WaitForever = alone && h.mutex.wait == 0; alone && h.mutex.wait > 0 {
		req.Wait = durationpb.New(h.mutex.wait)
	}
	shared, former, settled := h.shares.Load(), h.grant.CurrentKey(), func() {}
	if alone {
		settled = s.lease.Grants.Intend(h.grant, grant.Upgrading)
	}
	change := grant.Request[*conclavev1.ChangeLockRequest, *conclavev1.ChangeLockResponse]{
		Session: s.lease, Name: h.mutex.name, Method: procedures.ChangeLock, Req: req, IDField: &req.RequestId, Waits: alone && shared,
		Queues: append(s.asHolder(grant.MutexQueue(h.mutex.name)), grant.QueueKey{Hold: h.grant}),
		Accept: func(ctx context.Context, res *conclavev1.ChangeLockResponse, from grant.Origin) error {
			if err := h.changed(res, alone); err != nil {
				return err
			}
			settled()
			err := s.lease.ConfirmLate(ctx, from, []*grant.Grant{h.grant})
			if err != nil && alone && shared { // the cancellation restores the share
				settled = s.lease.Grants.Intend(h.grant, grant.Upgrading)
				h.shares.Store(true)
				s.lease.Grants.Rename(h.grant, former)
			}
			return err
		},
		Settled: func() {
			if settled(); alone && shared && errors.Is(h.grant.Err(), ErrReleased) {
				// Its release may have missed the share, which a cancellation has restored since.
				s.discard(HoldRef{Name: former.Name, Slot: int(former.Slot), Token: Token(former.Token)})
			}
		},
	}
	if alone != shared { // it changes nothing
		change.Revert = func(context.Context) error { return nil }
	} else if !alone {
		change.Forfeit = h.forfeit
	}
	if _, err := change.Do(ctx); err != nil {
		if fault.Is(err, fault.WaitCanceled, fault.NotHeld, fault.StaleToken) {
			s.lease.Keeper.Check() // the hold may have been broken
		}
		return err
	}
	return h.grant.Err()
}

// forfeit ends a hold that may or may not be exclusive.
func (h *Hold) forfeit() {
	s, ref := h.session, h.Ref()
	h.grant.Discarded.Store(true)
	h.grant.End(&Error{Reason: fault.Lost, Message: "the outcome of its downgrade is unknown", Token: ref.Token})
	s.lease.AfterCode(h.grant, func() { s.discard(ref) })
}

// discard releases a hold that has ended for the application.
func (s *Session) discard(ref HoldRef) {
	s.lease.ReleaseInBackground(func() error { return s.client.ReleaseHold(s.lease.Ctx, ref) }, grant.MutexQueue(ref.Name))
}

// changed records the token that the hold has now; with a new one, its slot is 0. A hold that
// the program has released meanwhile is released again, by its new name.
func (h *Hold) changed(res *conclavev1.ChangeLockResponse, alone bool) error {
	s := h.session
	if res.GetToken() <= 0 {
		return s.lease.NoToken()
	}
	h.shares.Store(!alone)
	key := h.grant.CurrentKey()
	if token := res.GetToken(); token != key.Token {
		key.Token, key.Slot = token, 0
	}
	if s.lease.Grants.Rename(h.grant, key) {
		return nil
	}
	s.discard(HoldRef{Name: key.Name, Slot: int(key.Slot), Token: Token(key.Token)})
	return nil
}
