package grant

import (
	"context"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

const (
	// UndoTimeout is how long a call whose context is done waits until it has left the wait queue.
	UndoTimeout = time.Second
	// UndoPause is a short wait for something that another request is about to do.
	UndoPause = 50 * time.Millisecond
)

// NeedsUpgrade is the remedy if a node lacks separate requests, their cancellation or time limits.
const NeedsUpgrade = "upgrade all nodes to 0.8.0 or later, and finalize the upgrade"

// Request is a request that may join a wait queue, or grant something. If its caller does not get the
// response, it is canceled (promise R12).
type Request[Req, Res procedures.Message] struct {
	Session *Session
	// Name is that of its resource, for messages.
	Name    string
	Method  procedures.Procedure[Req, Res]
	Req     Req
	IDField **conclavev1.RequestId // the field of Req for its ID
	Waits   bool
	// Expires is set if its wait and its grant end by themselves, as a claim that nobody extends does.
	Expires bool
	// Queues are those in which it follows the session's releases and cancellations.
	Queues []QueueKey
	// Accept, if set, records what the response grants. If it fails, the request is undone.
	Accept func(ctx context.Context, res Res, from Origin) error
	// Revert is set for a request that the service can cancel only before it has taken effect. It is called after that.
	Revert func(ctx context.Context) error
	// GiveBack is set for a transaction that must take effect, because it also acks jobs. That is resent until its
	// outcome is known, and GiveBack releases what it has granted.
	GiveBack func(ctx context.Context, res Res) error
	// Forfeit is set for a request that cannot be undone. It is called instead, before the caller gets
	// an unknown outcome.
	Forfeit func()
	// Settled, if set, is called when the request can have no further effect.
	Settled func()
}

// Acquire is Do for a request that grants something: keys returns the grants in its response.
func (w Request[Req, Res]) Acquire(ctx context.Context, keys func(Res) []Key) (res Res, granted []*Grant, err error) {
	w.Accept = func(ctx context.Context, res Res, from Origin) (err error) {
		granted, err = w.Session.Admit(ctx, from, keys(res)...)
		return err
	}
	res, err = w.Do(ctx)
	return res, granted, err
}

// Do sends the request and waits for the response. It returns either a response or an error.
//
// If ctx ends first, Do undoes the request before it returns if that is possible
// within UndoTimeout, and otherwise in the background.
func (w Request[Req, Res]) Do(ctx context.Context) (none Res, _ error) {
	s := w.Session
	if w.Settled == nil {
		w.Settled = func() {}
	}
	both, stop := call.Joined(ctx, s.Ctx)
	defer stop()
	if s.Err() != nil || ctx.Err() != nil || !s.Queues.Await(both, w.Queues...) {
		w.Settled()
		return none, w.interrupted(ctx)
	}
	ids, send := s.client.QuickIDs, call.Retry[Req, Res]
	if w.Waits {
		ids, send = s.client.WaitIDs, call.Wait[Req, Res]
	}
	id := ids.Begin()
	*w.IDField = id.Proto()

	a, from := call.Attempts{Client: s.client, Effect: call.Once, Waits: w.Waits, ID: id, Slot: w.IDField}, Origin{Sent: s.Deadline.Now()}
	res, err := send(both, &a, w.Method, w.Req)
	undo := false
	switch {
	case fault.Is(err, fault.OutcomeUnknown) && both.Err() != nil:
		undo, err = true, w.interrupted(ctx)
	case err != nil:
		undo, err = a.InDoubt() && !isOver(err), w.explained(err)
	case w.Accept == nil:
	case w.Forfeit == nil && UnderLostGrant(ctx):
		undo, err = true, call.ContextError(ctx)
	default:
		if retried, ok := any(res).(interface{ GetLost() bool }); ok {
			from.lost = retried.GetLost()
		}
		err = w.Accept(both, res, from)
		undo = err != nil
	}
	if undo && w.Forfeit != nil {
		w.Forfeit()
		undo, err = false, w.Session.client.Errors.WithUnknownOutcome(err)
	}
	if ended := s.Err(); ended != nil {
		if undo {
			w.cancelInClosed(ended)
		}
		undo, err = false, ended // the service releases any grant with the session
	}
	w.finish(id, undo)
	if err != nil {
		return none, err
	}
	return res, nil
}

// isOver reports whether the error of a retry shows that the request neither waits nor has a grant.
func isOver(err error) bool {
	return fault.IsOutcome(err) && !fault.Is(err, fault.TicketNotFound, fault.Invalid, fault.TooMany)
}

// explained returns the error of a rejected request. A node of 0.7.0 ignores the field separate, and so rejects
// the second caller of a session.
func (w Request[Req, Res]) explained(err error) error {
	req, ok := any(w.Req).(interface{ GetSeparate() bool })
	if ok && req.GetSeparate() && fault.Is(err, fault.AlreadyHeld, fault.AlreadyWaiting, fault.NotUpgraded) {
		return w.Session.client.Errors.New(fault.NotUpgraded, "the cluster cannot separate the callers of a shared session; "+NeedsUpgrade)
	}
	return err
}

// interrupted returns the error of a request that ended without a response. It is never nil.
func (w Request[Req, Res]) interrupted(ctx context.Context) error {
	if err := w.Session.Err(); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return call.ContextError(ctx)
	}
	return w.Session.client.Errors.New(fault.Unavailable, "the request ended without a response")
}

// finish ends the request, after it has been undone if that is necessary.
func (w Request[Req, Res]) finish(id *call.RequestID, undo bool) {
	if !undo {
		id.End()
		w.Settled()
		return
	}
	unblock, done := w.Session.Queues.block(w.Queues...), make(chan struct{})
	end := func() {
		id.End()
		w.Settled()
		unblock()
		close(done)
	}
	if !w.Session.Start(func() { defer end(); w.undo() }) {
		end()
	}
	select {
	case <-done:
	case <-time.After(UndoTimeout):
	}
}

// undo ends the request's wait or grant, or else the session. It ends with the session at the latest.
func (w Request[Req, Res]) undo() {
	s := w.Session
	if w.GiveBack == nil {
		w.cancel()
		return
	}
	// With Unknown, NO_SPACE is not taken for the outcome.
	res, err := call.Retry(s.Ctx, &call.Attempts{Client: s.client, Effect: call.Once, Unknown: true}, w.Method, w.Req)
	if err == nil {
		err = w.GiveBack(s.Ctx, res)
	}
	if err != nil && !fault.IsOutcome(err) {
		s.giveUp(fmt.Sprintf("a request for %q could not be undone: %v", w.Name, err))
	}
}

// cancel cancels the request, whose ID is still open. If that is rejected, it ends the session.
func (w Request[Req, Res]) cancel() {
	s := w.Session
	err := w.sendCancel(s.Ctx)
	if err == nil || s.Err() != nil {
		return
	}
	if w.Revert != nil && fault.Is(err, fault.WrongState) {
		s.released(w.Name, w.Revert(s.Ctx))
		return
	}
	// Otherwise WRONG_STATE is the response for a wait that began before the upgrade was finalized.
	if e := fault.From(err); e.UnknownCall || e.Has(fault.NotUpgraded, fault.Unimplemented, fault.WrongState) {
		if w.Expires {
			return // the worker's other handlers may finish
		}
		s.revocable.Store(true)
		err = fmt.Errorf("%w; %s", err, NeedsUpgrade)
	}
	s.giveUp(fmt.Sprintf("a request for %q could not be canceled: %v", w.Name, err))
}

// cancelInClosed cancels the request if its session is closed, but a block delays the revocation. Until
// then, it could still be granted. Package worker returns the claims of such a session.
func (w Request[Req, Res]) cancelInClosed(ended error) {
	s := w.Session
	if w.Expires || w.GiveBack != nil || !fault.Is(ended, fault.SessionClosed, fault.Closed) || len(s.Blocks.Busy()) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(s.client.Ctx, UndoTimeout)
	defer cancel()
	_ = w.sendCancel(ctx) // the lease is no longer renewed, so it ends in any case
}

// sendCancel calls CancelRequest. Repeating that is harmless, as for a read.
func (w Request[Req, Res]) sendCancel(ctx context.Context) error {
	c := w.Session.client
	_, err := call.Retry(ctx, &call.Attempts{Client: c, Effect: call.Reads, Optional: true}, procedures.CancelRequest,
		&conclavev1.CancelRequestRequest{Namespace: c.NamespaceAddress(), Request: *w.IDField})
	return err
}
