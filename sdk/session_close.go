package conclave

import (
	"context"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// closeTimeout is how long Close waits for running code. It is below stopTimeout, so that a handler that
// calls Close is not abandoned.
const closeTimeout = 1500 * time.Millisecond

// Close ends the session: its contexts first, then its lease and everything that it owns. On an error the
// service may not know; everything is then freed when the TTL expires. Close tries to revoke the lease
// for up to 5 s, even if ctx is already done. Closing an ended session does nothing. Worker.Claim describes which claimed jobs lose
// an attempt.
//
// Close releases no grant whose function of Do or Lead, or whose handler, is running. It waits up to 1.5 s
// for them. If one still runs, Close releases only the holds and terms from Lock and Campaign, and returns
// nil. The rest is freed when the last function returns, or when the TTL expires.
func (s *Session) Close(ctx context.Context) error {
	if !s.lease.End("the session is closed") {
		return nil
	}
	idle := make(chan struct{})
	ctx, cancel := unlessDone(ctx) // ctx may derive from the session
	defer cancel()
	if !s.lease.Blocks.WhenIdle(func() { close(idle) }) {
		return s.revoke(ctx)
	}
	pause.Unless(ctx, idle, closeTimeout)
	ctx, cancel = unlessDone(ctx)
	defer cancel()
	if busy := s.lease.Blocks.Busy(); len(busy) > 0 && !s.lease.Deadline.Lapsed() {
		s.settleClaims(ctx, busy)
		s.releaseAllBut(ctx, busy)
	}
	if !s.lease.Blocks.WhenIdle(s.revokeLate) {
		return s.revoke(ctx)
	}
	s.lease.MarkLapsed()
	s.client.calls.Warnings.Warn("conclave: a closed session still has running code; it ends with that, or expires", "session", s.id)
	return nil
}

// unlessDone returns ctx, or a context for one more attempt if it is done.
func unlessDone(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() == nil {
		return ctx, func() {}
	}
	return context.WithTimeout(context.WithoutCancel(ctx), grant.ReleaseTimeout)
}

// revoke revokes the lease of a closed session, unless hold-until has passed: only an expiry starts lock-delays.
func (s *Session) revoke(ctx context.Context) error {
	if s.lease.Deadline.Lapsed() {
		s.lease.MarkLapsed()
		return nil
	}
	s.settleClaims(ctx, nil)
	ctx, cancel := context.WithTimeout(ctx, grant.ReleaseTimeout) // the caller may have no deadline
	defer cancel()
	req := &conclavev1.RevokeLeaseRequest{
		Namespace: s.client.namespaceAddress(),
		LeaseId:   int64(s.id),
		Reason:    "closed by its owner",
	}
	_, err := call.Mutate(ctx, s.client.calls, procedures.RevokeLease, req, &req.RequestId)
	if err != nil && !fault.Is(err, fault.LeaseNotFound) {
		s.lease.MarkLapsed()
		return withOp(err, "close session %d", s.id)
	}
	s.lease.Presence.Revoked()
	return nil
}

// revokeLate revokes the lease after Close has returned.
func (s *Session) revokeLate() {
	ctx, cancel := context.WithTimeout(s.client.calls.Ctx, grant.ReleaseTimeout)
	defer cancel()
	if err := s.revoke(ctx); err != nil {
		s.client.calls.Log.Warn("session: revoking it failed, so it expires", "session", s.id, "error", err)
	}
}

// releaseAllBut releases the holds and terms of a closed session under which no code is known to run.
func (s *Session) releaseAllBut(ctx context.Context, busy []*grant.Grant) {
	ctx, cancel := context.WithTimeout(ctx, grant.ReleaseTimeout)
	defer cancel()
	idle := slices.DeleteFunc(s.lease.Grants.Beliefs(), func(b grant.Belief) bool { return slices.Contains(busy, b.Grant) })
	inParallel(idle, func(b grant.Belief) {
		var err error
		switch key := b.Key; key.Kind {
		case conclavev1.Lost_KIND_MUTEX:
			err = s.client.ReleaseHold(ctx, HoldRef{Name: key.Name, Slot: int(key.Slot), Token: Token(key.Token)})
		case conclavev1.Lost_KIND_ELECTION:
			err = s.client.Election(key.Name).Resign(ctx, Token(key.Token))
		}
		if err != nil && !fault.IsLoss(err) {
			s.client.calls.Warnings.Warn(releaseFailed, "session", s.id, "error", err)
		}
	})
}
