package conclave

import (
	"context"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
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
	if !s.end("the session is closed") {
		return nil
	}
	idle := make(chan struct{})
	ctx, cancel := unlessDone(ctx) // ctx may derive from the session
	defer cancel()
	if !s.blocks.whenIdle(func() { close(idle) }) {
		return s.revoke(ctx)
	}
	pause.Unless(ctx, idle, closeTimeout)
	ctx, cancel = unlessDone(ctx)
	defer cancel()
	if busy := s.blocks.busy(); len(busy) > 0 && !s.deadline.lapsed() {
		s.settleClaims(ctx, busy)
		s.releaseAllBut(ctx, busy)
	}
	if !s.blocks.whenIdle(s.revokeLate) {
		return s.revoke(ctx)
	}
	s.markLapsed()
	s.client.warnings.Warn("conclave: a closed session still has running code; it ends with that, or expires", "session", s.id)
	return nil
}

// unlessDone returns ctx, or a context for one more attempt if it is done.
func unlessDone(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() == nil {
		return ctx, func() {}
	}
	return context.WithTimeout(context.WithoutCancel(ctx), leavePatience)
}

// revoke revokes the lease of a closed session, unless hold-until has passed: only an expiry starts lock-delays.
func (s *Session) revoke(ctx context.Context) error {
	if s.deadline.lapsed() {
		s.markLapsed()
		return nil
	}
	s.settleClaims(ctx, nil)
	ctx, cancel := context.WithTimeout(ctx, leavePatience) // the caller may have no deadline
	defer cancel()
	req := &conclavev1.RevokeLeaseRequest{
		Namespace: s.client.namespaceAddress(),
		LeaseId:   int64(s.id),
		Reason:    "closed by its owner",
	}
	_, err := mutate(ctx, s.client.caller, procedures.RevokeLease, req, &req.RequestId)
	if err != nil && !fault.Is(err, fault.LeaseNotFound) {
		s.markLapsed()
		return withOp(err, "close session %d", s.id)
	}
	s.presence.revoked()
	return nil
}

// revokeLate revokes the lease after Close has returned.
func (s *Session) revokeLate() {
	ctx, cancel := context.WithTimeout(s.client.ctx, leavePatience)
	defer cancel()
	if err := s.revoke(ctx); err != nil {
		s.client.log.Warn("session: revoking it failed, so it expires", "session", s.id, "error", err)
	}
}

// releaseAllBut releases the holds and terms of a closed session under which no code is known to run.
func (s *Session) releaseAllBut(ctx context.Context, busy []*grant) {
	ctx, cancel := context.WithTimeout(ctx, leavePatience)
	defer cancel()
	idle := slices.DeleteFunc(s.grants.beliefs(), func(b belief) bool { return slices.Contains(busy, b.grant) })
	inParallel(idle, func(b belief) {
		var err error
		switch key := b.key; key.kind {
		case conclavev1.Lost_KIND_MUTEX:
			err = s.client.ReleaseHold(ctx, HoldRef{Name: key.name, Slot: int(key.slot), Token: Token(key.token)})
		case conclavev1.Lost_KIND_ELECTION:
			err = s.client.Election(key.name).Resign(ctx, Token(key.token))
		}
		if err != nil && !fault.IsLoss(err) {
			s.client.warnings.Warn(releaseFailed, "session", s.id, "error", err)
		}
	})
}
