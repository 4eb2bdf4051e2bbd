package grant

import (
	"context"
	"errors"
	"fmt"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// ReleaseTimeout limits how long a release may take if the caller's context is
// already done.
const ReleaseTimeout = 5 * time.Second

// Release releases the grant, once. It cancels the grant's context first. If the
// outcome of leave is unknown, leave is called again with the same request ID.
func (g *Grant) Release(ctx context.Context, leave func(ctx context.Context, id *call.RequestID) error) (err error) {
	g.Settle(func() {
		if g.Err() != nil {
			err = g.Lost()
			g.ReleaseLost(leave)
			return
		}
		ctx, stop := Outliving(ctx)
		defer stop()
		g.session.Grants.remove(g, fault.ErrReleased)
		key := g.session.Grants.keyOf(g)
		err = g.session.Release(ctx, leave, QueueKey{Kind: key.Kind, Name: key.Name})
	})
	return err
}

// Settle calls release, unless that was done before. The code under the grant counts as ended, also after a loss.
func (g *Grant) Settle(release func()) {
	g.CodeEnded()
	if g.Once.Do(release); g.Settled != nil {
		g.Settled()
	}
}

// CodeEnded records that no code runs under the grant any more.
func (g *Grant) CodeEnded() { g.code.Load().finish() }

// ReleaseLost sends the release of a hold or term that the service has ended, once and in the background.
// After a break or a handover, that lets the successor start. No code may run under the grant any more.
func (g *Grant) ReleaseLost(leave func(ctx context.Context, id *call.RequestID) error) {
	s := g.session
	if !errors.Is(g.Err(), fault.ErrLost) || s.Grants.keyOf(g).Kind == conclavev1.Lost_KIND_BARRIER || g.Discarded.Swap(true) {
		return
	}
	s.Start(func() {
		ctx, cancel := context.WithTimeout(s.Ctx, s.TTL)
		defer cancel()
		id := s.client.QuickIDs.Begin()
		defer id.End()
		_ = leave(ctx, id) // the successor starts after a TTL in any case
	})
}

// Release releases what has ended in this process. If that fails, the session does not keep it: the release
// continues in the background, or the session is given up.
func (s *Session) Release(ctx context.Context, leave func(ctx context.Context, id *call.RequestID) error, queues ...QueueKey) error {
	id := s.client.QuickIDs.Begin()
	err := leave(ctx, id)
	if err == nil || ctx.Err() == nil {
		id.End()
		s.released(queues[0].Name, err)
		return err
	}
	// Do not make the next waiter wait for the TTL.
	again := func() error {
		defer id.End()
		return leave(s.Ctx, id)
	}
	if !s.ReleaseInBackground(again, queues...) {
		id.End()
	}
	return err
}

// released gives the session up unless the result of a release shows that the grant has ended.
func (s *Session) released(name string, err error) {
	if _, ended := errors.AsType[EndedAnyway](err); err != nil && !ended && !fault.IsLoss(err) {
		s.giveUp(fmt.Sprintf("releasing %q failed: %v", name, err))
	}
}

// EndedAnyway is the error of a release that has ended the grant.
type EndedAnyway struct{ Err error }

func (e EndedAnyway) Error() string { return e.Err.Error() }
func (e EndedAnyway) Unwrap() error { return e.Err }

// ReleaseInBackground starts a release, unless the session has ended. Later requests for its wait queues
// wait for it, because they would find the session's own grant.
func (s *Session) ReleaseInBackground(release func() error, queues ...QueueKey) (started bool) {
	unblock := s.Queues.block(queues...)
	started = s.Start(func() {
		defer unblock()
		s.released(queues[0].Name, release())
	})
	if !started {
		unblock()
	}
	return started
}

// giveUp ends the session, so that its lease expires. Renewals would otherwise keep a grant that the
// application does not have.
func (s *Session) giveUp(why string) {
	if s.Err() != nil {
		return
	}
	lost := s.client.Errors.Of(fault.Info{Reason: fault.SessionLost, Message: why, Traits: fault.Traits{GivenUp: true}})
	s.MarkLapsed()
	s.Deadline.Stop(lost)
	s.client.Warnings.Warn("conclave: giving up a session, because it may hold a grant that the application does not have", "session", s.id, "error", lost)
}
