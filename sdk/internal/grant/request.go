package grant

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

const (
	// UndoTimeout is how long a call whose context is done waits until it has left the wait queue.
	UndoTimeout = time.Second
	// UndoPause is the first pause between cancels while the request may still arrive. It doubles.
	UndoPause = 50 * time.Millisecond
)

// Request is a request that may join a wait queue.
type Request[Req, Res procedures.Message] struct {
	Session *Session
	Key     QueueKey
	Method  procedures.Procedure[Req, Res]
	Req     Req
	IDField **conclavev1.RequestId // the field of Req for its ID
	// AlsoBlocked are further wait queues that the session must not join while the request is undone.
	AlsoBlocked []QueueKey
	// Withdraw leaves the wait queue; nil for a request that does not wait.
	Withdraw func(ctx context.Context) error
	// GiveBack releases a grant that came after the caller had left; nil if nothing is granted.
	GiveBack func(ctx context.Context, res Res) error
	// Accept, if set, records what the response grants. If it fails, GiveBack is called.
	Accept func(ctx context.Context, res Res, from Origin) error
	// grants is set if the request makes new grants, and does not change one.
	grants bool
	// Forfeit is set for a request that cannot be undone. It is called instead, before the caller gets
	// an unknown outcome.
	Forfeit func()
	// Settled, if set, is called when the request can have no further effect.
	Settled func()
}

// Acquire is Do for a request that grants something: keys returns the grants in its response.
func (w Request[Req, Res]) Acquire(ctx context.Context, keys func(Res) []Key) (res Res, granted []*Grant, err error) {
	w.grants = true
	w.Accept = func(ctx context.Context, res Res, from Origin) (err error) {
		granted, err = w.Session.Admit(ctx, from, keys(res)...)
		return err
	}
	res, err = w.Do(ctx)
	return res, granted, err
}

// AcquireOne is Acquire for a single grant. It fails if that is already lost.
func (w Request[Req, Res]) AcquireOne(ctx context.Context, token func(Res) int64) (*Grant, error) {
	res, granted, err := w.Acquire(ctx, func(res Res) []Key {
		return []Key{{Kind: w.Key.Kind, Name: w.Key.Name, Token: token(res)}}
	})
	if err != nil {
		return nil, err
	}
	g := granted[0]
	if err := g.Err(); err != nil {
		g.ReleaseLost(func(ctx context.Context, _ *call.RequestID) error { return w.GiveBack(ctx, res) })
		return nil, err
	}
	return g, nil
}

// Do sends the request and waits for the response. It returns either a response or an error.
//
// If ctx ends first, Do undoes the wait before it returns if that is possible
// within UndoTimeout, and otherwise in the background. Until then the session
// does not join that wait queue again, because the late cancel would hit it.
func (w Request[Req, Res]) Do(ctx context.Context) (none Res, _ error) {
	s := w.Session
	if w.Settled == nil {
		w.Settled = func() {}
	}
	both, stop := call.Joined(ctx, s.Ctx)
	defer stop()
	if s.Err() != nil || ctx.Err() != nil || !s.Queues.Enter(both, w.Key) {
		w.Settled()
		return none, w.Interrupted(ctx)
	}
	ids := s.client.WaitIDs
	if w.Withdraw == nil {
		ids = s.client.QuickIDs
	}
	id := ids.Begin()
	*w.IDField = id.Proto()

	a, from := w.attempts(), Origin{Sent: s.Deadline.Now()}
	a.ID, a.Slot = id, w.IDField
	res, err := w.send(both, &a)
	from.resent = a.Resent
	var undo func()
	switch {
	case fault.Is(err, fault.OutcomeUnknown) && both.Err() != nil:
		undo, err = w.undoWait, w.Interrupted(ctx)
	case err != nil && a.InDoubt() && !fault.IsOutcome(err):
		undo = w.undoWait
	case err == nil && w.Accept != nil:
		if w.Forfeit == nil && UnderLostGrant(ctx) {
			err = call.ContextError(ctx)
		} else {
			err = w.Accept(both, res, from)
		}
		if err != nil {
			undo = func() { s.undone(w.Key.Name, w.GiveBack(s.Ctx, res)) }
		}
	}
	if undo != nil && w.Forfeit != nil {
		w.Forfeit()
		undo, err = nil, w.Session.client.Errors.WithUnknownOutcome(err)
	}
	if ended := s.Err(); ended != nil {
		undo, err = nil, ended // the service releases any grant with the session
	}
	w.finish(id, undo)
	if err != nil {
		return none, err
	}
	return res, nil
}

// Interrupted returns the error of a request that ended without a response. It is never nil.
func (w Request[Req, Res]) Interrupted(ctx context.Context) error {
	if err := w.Session.Err(); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return call.ContextError(ctx)
	}
	return w.Session.client.Errors.New(fault.Unavailable, "the request ended without a response")
}

// finish ends the request, after undo unless that is nil.
func (w Request[Req, Res]) finish(id *call.RequestID, undo func()) {
	s := w.Session
	if undo == nil {
		id.End()
		w.Settled()
		s.Queues.leave(w.Key)
		return
	}
	undone, done := s.Queues.Abandon(w.Key, w.AlsoBlocked...), make(chan struct{})
	end := func() {
		id.End()
		w.Settled()
		undone()
		close(done)
	}
	if !s.Start(func() { defer end(); undo() }) {
		end()
	}
	select {
	case <-done:
	case <-time.After(UndoTimeout):
	}
}

func (w Request[Req, Res]) attempts() call.Attempts {
	return call.Attempts{Client: w.Session.client, Effect: call.Once, Waits: w.Withdraw != nil}
}

func (w Request[Req, Res]) send(ctx context.Context, a *call.Attempts) (Res, error) {
	if a.Waits {
		return call.Wait(ctx, a, w.Method, w.Req)
	}
	return call.Retry(ctx, a, w.Method, w.Req)
}

// undoWait resends the request with the same request ID to learn its outcome, and
// undoes it. It ends with the session at the latest.
func (w Request[Req, Res]) undoWait() {
	s := w.Session
	ctx, answered := context.WithCancel(s.Ctx)
	defer answered()
	withdrawn := make(chan struct{})
	go func() {
		defer close(withdrawn)
		// The request may still be on its way, so repeat until it is answered.
		for delay := UndoPause; w.Withdraw != nil; delay = min(2*delay, call.BackoffLast) {
			// Use the session's context: a cancel with an unknown outcome could
			// hit the next request in the same wait queue.
			if err := w.Withdraw(s.Ctx); err != nil && s.Ctx.Err() == nil {
				s.client.Log.Debug("canceling a wait", "name", w.Key.Name, "error", err)
			}
			if !pause.For(ctx, delay) {
				return
			}
		}
	}()

	a := w.attempts()
	a.Unknown = true // so NO_SPACE is not taken for the outcome
	res, err := w.send(s.Ctx, &a)
	answered()
	<-withdrawn
	if w.GiveBack == nil {
		return
	}
	if err == nil {
		err = w.GiveBack(s.Ctx, res)
	} else if fault.Is(err, fault.PermissionDenied) && w.leftNothing() {
		return
	}
	s.undone(w.Key.Name, err)
}

// leftNothing cancels a wait whose resend was denied, and reports whether the session has nothing from it.
func (w Request[Req, Res]) leftNothing() bool {
	s, kind, name := w.Session, w.Key.Kind, w.Key.Name
	if w.Withdraw == nil || !w.grants {
		return false
	}
	if w.Key.Ask == 0 && kind != conclavev1.Lost_KIND_CLAIM && s.Contested(kind, name) {
		return false // Withdraw would send nothing
	}
	if err := w.Withdraw(s.Ctx); err != nil && !fault.Is(err, fault.TicketNotFound) {
		return false
	}
	if w.Key.Ask != 0 {
		return true // CancelLocks releases any grant. The others miss one that needed no wait.
	}
	listed, err := s.ListGrants(s.Ctx)
	known := s.Grants.Snapshot()
	return err == nil && !slices.ContainsFunc(listed, func(key Key) bool {
		return key.Kind == kind && key.Name == name && !slices.ContainsFunc(known, func(b OpenGrant) bool { return b.Key == key })
	})
}

// undone ends the session if undoing a request for name has failed, for example because a permission was
// revoked.
func (s *Session) undone(name string, err error) {
	if err != nil && !fault.IsOutcome(err) {
		s.giveUp(fmt.Sprintf("a request for %q could not be undone: %v", name, err))
	}
}
