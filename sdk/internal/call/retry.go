package call

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/api/sandbox"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// A call waits for a random time before it tries again. The upper bound doubles
// from BackoffFirst to BackoffLast.
const (
	BackoffFirst = 25 * time.Millisecond
	BackoffLast  = time.Second
)

// heardAfter is how long calls fail until a warning says so. A node that restarts is none.
const heardAfter = time.Second

// leastAttempt is the least time that is worth another attempt.
const leastAttempt = 50 * time.Millisecond

// lengthyAttempt limits an attempt of a lengthy call without a deadline.
const lengthyAttempt = time.Hour

// Backoff computes the pauses between attempts. The zero value has had no failure.
type Backoff struct {
	Failures int
}

// Next counts a failure and returns how long to wait. The first free failures
// cost no wait: there are as many other nodes, and one of them may answer at
// once.
func (b *Backoff) Next(free int) time.Duration {
	b.Failures++
	if b.Failures <= free {
		return 0
	}
	doublings := min(b.Failures-free-1, 10)
	bound := min(BackoffFirst<<doublings, BackoffLast)
	return rand.N(bound)
}

// Reset forgets the failures.
func (b *Backoff) Reset() { b.Failures = 0 }

// Effect is what happens when a request is sent twice.
type Effect int

const (
	// Reads have no effect.
	Reads Effect = iota
	// Once is for requests with a request ID: they take effect once, however
	// often they are sent.
	Once
	// Repeats is for requests that take effect each time they are received.
	Repeats
)

// Attempts is the state of one call across its attempts.
type Attempts struct {
	Client *Client
	Effect Effect
	Waits  bool // whether an attempt may have no answer for long
	// Limit is the time after which an attempt of a wait has failed, if the node responds earlier by itself.
	Limit time.Duration
	// Lengthy is set if the node may work on the call until the deadline. A retry would start over.
	Lengthy bool
	// Optional is set if the caller can do without a call that the nodes lack, and so does not
	// wait for their upgrade.
	Optional bool
	// ID is the request's ID, if it has one, and Slot its field in the request.
	ID       *RequestID
	Slot     **conclavev1.RequestId
	replaced bool // whether ID has been replaced

	backoff Backoff

	began   time.Time   // of the latest attempt
	last    *fault.Info // its error
	Unknown bool        // whether an attempt may have taken effect
	// queued is set if a node ended a wait that may still have its position in the wait queue.
	queued bool
}

// InDoubt reports whether the request may have taken effect, or may still be granted.
func (a *Attempts) InDoubt() bool { return a.Unknown || a.queued }

// ended returns the error to stop with, or nil if another attempt should be made.
func (a *Attempts) ended(ctx context.Context) error {
	switch {
	case ctx.Err() != nil:
		return a.Client.Interrupted(ctx, a.last, a.Unknown)
	case a.Client.Ctx.Err() != nil:
		return context.Cause(a.Client.Ctx)
	case sandbox.Active() && !sandbox.Allows(a.Client.URLs(), a.Client.testEndpoints):
		return a.Client.Errors.Invalidf("a test uses conclavetest, but this client would call %s; pass the client of the test's server to the code under test", a.Client.URLs()[0])
	}
	a.began = time.Now()
	return nil
}

// share returns how long the next attempt may take. While there are other nodes,
// they get half of the time that is left: this one may accept calls and never
// answer.
func (a *Attempts) share(ctx context.Context) time.Duration {
	whole := a.Client.RequestTimeout
	deadline, ok := ctx.Deadline()
	switch {
	case a.Lengthy && ok:
		return max(time.Until(deadline), leastAttempt)
	case a.Lengthy:
		return max(whole, lengthyAttempt)
	case !ok || a.Effect == Repeats || a.Client.Endpoints.alone():
		return whole
	}
	return min(whole, max(time.Until(deadline)/2, leastAttempt))
}

// silence returns for how long no node has answered the client, now that an attempt has failed.
func (a *Attempts) silence() time.Duration {
	since := a.began
	if a.Waits {
		since = time.Now() // the node was there until now
	}
	a.Client.silent.CompareAndSwap(0, max(since.UnixNano(), a.Client.heard.Load()))
	return time.Since(time.Unix(0, a.Client.silent.Load()))
}

// replaceID handles NOT_OWNER, and reports whether the request has a new ID. A client ID belongs to
// the user who first sent it, and a user who was deleted and added again is another one. A request
// that may have taken effect keeps its ID, because a new one could apply it twice.
func (a *Attempts) replaceID() bool {
	if a.ID == nil || a.replaced {
		return false // so the error is about a session
	}
	a.ID.retire()
	if a.InDoubt() || a.ID.doubted {
		return false
	}
	a.ID.replace()
	*a.Slot, a.replaced = a.ID.Proto(), true
	return true
}

// failed handles the failure of an attempt at a node. It returns nil, after a
// pause, if the call should be tried again, and otherwise the error for the
// caller.
func (a *Attempts) failed(ctx context.Context, at *Node, err error) error {
	e, errs := fault.From(err).At(at.URL), a.Client.Errors
	if !e.Retryable() && !(e.PrecedesLookup() && a.InDoubt()) { // an earlier attempt may have taken effect
		a.Client.answered()
		if e.Reason == fault.NotOwner && a.replaceID() {
			a.Client.Log.Debug("retrying with a new client ID", "endpoint", at.URL, "error", errs.Of(e))
			return nil
		}
		if a.Unknown && !a.Waits && e.Denied() {
			// The node rejected the retry without looking up the outcome of the earlier attempt.
			return errs.WithUnknownOutcome(errs.Of(e))
		}
		return errs.Of(e)
	}
	if a.Optional && e.UnknownCall && !at.hinted && a.backoff.Failures >= len(a.Client.Endpoints.Nodes)-1 {
		return errs.Of(e)
	}
	a.Unknown = a.Unknown || (a.Effect != Reads && !e.HadNoEffect())
	if ctx.Err() != nil {
		if !a.Waits && ctx.Err() == context.DeadlineExceeded && a.silence() >= heardAfter*time.Duration(len(a.Client.Endpoints.Nodes)) {
			a.Client.warnThatNoneServes(errs.Of(*cmp.Or(a.last, &fault.Info{Message: "timed out waiting for a response"})))
		}
		// The context cut the attempt short, so its error adds nothing.
		return a.Client.Interrupted(ctx, a.last, a.Unknown)
	}
	// A node without a majority says more than others that cannot be reached. To a wait, it may have
	// said so long ago.
	if a.Waits || a.last == nil || a.last.Reason != fault.NoQuorum || e.Reason != fault.Unavailable {
		a.last = new(e)
	}
	if e.NotConclave { // the node may be there again, but not for the connections to this server
		a.Client.Connections.CloseIdle()
	}
	if a.Unknown && a.Effect == Repeats {
		return errs.Of(e.With(fault.OutcomeUnknown, "the request may or may not have taken effect: "+e.Message, e.Cause))
	}

	free := len(a.Client.Endpoints.Nodes) - 1
	if at.hinted {
		free++
	}
	if e.RetryOtherNode() {
		a.Client.Endpoints.FailOver(at)
	} else {
		free = 0 // every node would ask the same leader
	}
	wait := a.backoff.Next(free)
	if !e.TooManyConns || a.backoff.Failures > free { // otherwise the next node is tried at once
		wait = max(wait, e.RetryAfter)
	}
	if e.RetryOtherNode() && a.silence() >= heardAfter && a.backoff.Failures > free {
		a.Client.warnThatNoneServes(errs.Of(e))
	}
	least := leastAttempt
	if a.backoff.Failures > free { // every node has had its turn, so the next one takes as long as this one
		least = min(max(2*time.Since(a.began), least), 5*least)
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < wait+least {
		// An attempt that is cut short would only make the outcome unknown.
		wait = max(wait, time.Until(deadline)+leastAttempt)
	}
	a.Client.Log.Debug("retrying", "endpoint", at.URL, "after", wait, "error", errs.Of(e))
	if !pause.For(ctx, wait) {
		return a.Client.Interrupted(ctx, a.last, a.Unknown)
	}
	return nil
}

// retry sends a request until it succeeds or may not be retried.
func retry[Req, Res procedures.Message](ctx context.Context, a *Attempts, m procedures.Procedure[Req, Res], req Req) (none Res, _ error) {
	var res Res
	err := a.Run(ctx, func(at *Node, timeout time.Duration) (err error) {
		services := at.Quick
		if m.Number == procedures.ExtendClaim.Number {
			services = at.Renewals
		}
		res, err = CallNode(ctx, a.Client, at, services, timeout, m, a.Effect == Repeats, req)
		if err != nil && !a.Lengthy && time.Since(a.began) >= doubtFor && fault.From(err).Reason == fault.Unavailable {
			services.Reconnect() // the connection may be silent
		}
		return err
	})
	if err != nil {
		return none, err
	}
	return res, nil
}

// Run repeats an attempt of a unary call, with failover, until it succeeds or may not be retried.
func (a *Attempts) Run(ctx context.Context, attempt func(at *Node, timeout time.Duration) error) error {
	c := a.Client
	for {
		if err := a.ended(ctx); err != nil {
			return err
		}
		at := c.Endpoints.Pick()
		if a.Effect == Repeats { // it could not be retried if a hinted node failed
			at = c.Endpoints.configured()
		}
		err := attempt(at, a.share(ctx))
		if err != nil && ctx.Err() != nil {
			c.Endpoints.doubt(at)
		} else if at.silent.Load() != 0 {
			at.silent.Store(0)
		}
		if err == nil {
			c.answered()
			return nil
		}
		if err := a.failed(ctx, at, err); err != nil {
			return err
		}
	}
}

// FailOverAfter handles the error of a call that is not retried. If another node may succeed, the caller's next
// call goes there.
func (c *Client) FailOverAfter(ctx context.Context, at *Node, err error) {
	if EndedByCaller(ctx) {
		return
	}
	if e := fault.From(err); e.Retryable() && e.RetryOtherNode() || at.hinted && e.Reason == fault.Unauthenticated {
		c.Endpoints.FailOver(at)
	}
}

// deadlineSkew is how much earlier than its caller a node may reach a deadline, which is rounded down when it is sent.
const deadlineSkew = 5 * time.Millisecond

// EndedByCaller reports whether the cancellation or deadline of ctx explains the failure of a call.
func EndedByCaller(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && time.Until(deadline) < deadlineSkew
}

// ContextError returns the error of a context that is done. It also matches the context's cause.
func ContextError(ctx context.Context) error {
	ended := ctx.Err()
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, ended) {
		return fault.Ended(ended, cause)
	}
	return ended
}

// Interrupted returns the error of a call whose context is done. It matches the
// context's error and cause, and the last failure.
func (c *Client) Interrupted(ctx context.Context, last *fault.Info, unknown bool) error {
	ended := ContextError(ctx)
	if last == nil {
		if !unknown {
			return ended
		}
		last = &fault.Info{Message: "no response yet"}
	}
	failure := *last
	switch {
	case unknown:
		if failure.Reason == fault.NoQuorum {
			// The service's message adds that nothing happened, which is true of one
			// attempt only.
			failure = failure.With(fault.NoQuorum, "there is no quorum", failure.Cause)
		}
		return c.Errors.UnknownOutcome(fault.Ended(ended, c.Errors.Of(failure)))
	case failure.Cause != nil:
		ended = fault.Ended(ended, c.Errors.CauseOf(failure))
	}
	return c.Errors.Of(failure.With(failure.Reason, failure.Message, ended))
}
