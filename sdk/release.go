package conclave

import (
	"context"
	"errors"
	"fmt"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// leavePatience limits how long a release may take if the caller's context is
// already done.
const leavePatience = 5 * time.Second

// finish releases the grant, once. It cancels the grant's context first. If the
// outcome of leave is unknown, leave is called again with the same request ID.
func (g *grant) finish(ctx context.Context, leave func(ctx context.Context, id *requestID) error) (err error) {
	g.settle(func() {
		if g.err() != nil {
			err = g.lost()
			g.releaseLost(leave)
			return
		}
		ctx, stop := outliving(ctx)
		defer stop()
		g.session.grants.remove(g, fault.ErrReleased)
		key := g.session.grants.keyOf(g)
		err = g.session.leave(ctx, leave, lineKey{kind: key.kind, name: key.name})
	})
	return err
}

// settle calls release, unless that was done before. The code under the grant counts as ended, also after a loss.
func (g *grant) settle(release func()) {
	g.codeEnded()
	g.once.Do(release)
}

// codeEnded records that no code runs under the grant any more.
func (g *grant) codeEnded() { g.code.Load().finish() }

// releaseLost sends the release of a hold or term that the service has ended, once and in the background.
// After a break or a handover, that lets the successor start. No code may run under the grant any more.
func (g *grant) releaseLost(leave func(ctx context.Context, id *requestID) error) {
	s := g.session
	if !errors.Is(g.err(), fault.ErrLost) || s.grants.keyOf(g).kind == conclavev1.Lost_KIND_BARRIER || g.discarded.Swap(true) {
		return
	}
	s.start(func() {
		ctx, cancel := context.WithTimeout(s.ctx, s.ttl)
		defer cancel()
		id := s.client.quickIDs.begin()
		defer id.end()
		_ = leave(ctx, id) // the successor starts after a TTL in any case
	})
}

// leave releases what has ended in this process. If that fails, the session does not keep it: the release
// continues in the background, or the session is given up.
func (s *liveSession) leave(ctx context.Context, leave func(ctx context.Context, id *requestID) error, lines ...lineKey) error {
	id := s.client.quickIDs.begin()
	err := leave(ctx, id)
	if err == nil || ctx.Err() == nil {
		id.end()
		s.released(lines[0].name, err)
		return err
	}
	// Do not keep the next in line waiting for the TTL.
	again := func() error {
		defer id.end()
		return leave(s.ctx, id)
	}
	if !s.releaseInBackground(again, lines...) {
		id.end()
	}
	return err
}

// released gives the session up unless the result of a release shows that the grant has ended.
func (s *liveSession) released(name string, err error) {
	if _, ended := errors.AsType[endedAnyway](err); err != nil && !ended && !fault.IsLoss(err) {
		s.giveUp(fmt.Sprintf("releasing %q failed: %v", name, err))
	}
}

// endedAnyway is the error of a release that has ended the grant.
type endedAnyway struct{ Err error }

func (e endedAnyway) Error() string { return e.Err.Error() }
func (e endedAnyway) Unwrap() error { return e.Err }

// releaseInBackground starts a release, unless the session has ended. Later requests for its wait queues
// wait for it, because they would find the session's own grant.
func (s *liveSession) releaseInBackground(release func() error, lines ...lineKey) (started bool) {
	unblock := s.lines.block(lines...)
	started = s.start(func() {
		defer unblock()
		s.released(lines[0].name, release())
	})
	if !started {
		unblock()
	}
	return started
}

// giveUp ends the session, so that its lease expires. Renewals would otherwise keep a grant that the
// application does not have.
func (s *liveSession) giveUp(why string) {
	if s.err() != nil {
		return
	}
	lost := fault.Info{Reason: fault.SessionLost, Message: why, Traits: fault.Traits{GivenUp: true}}.Err()
	s.markLapsed()
	s.deadline.stop(lost)
	s.client.warnings.Warn("conclave: giving up a session, because it may hold a grant that the application does not have", "session", s.id, "error", lost)
}
