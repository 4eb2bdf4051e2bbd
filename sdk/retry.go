package conclave

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/conclavehq/conclave/internal/api/sandbox"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// A call waits for a random time before it tries again. The upper bound doubles
// from backoffFirst to backoffLast.
const (
	backoffFirst = 25 * time.Millisecond
	backoffLast  = time.Second
)

// heardAfter is how long calls fail until a warning says so. A node that restarts is none.
const heardAfter = time.Second

// leastAttempt is the least time that is worth another attempt.
const leastAttempt = 50 * time.Millisecond

// lengthyAttempt limits an attempt of a lengthy call without a deadline.
const lengthyAttempt = time.Hour

type backoff struct {
	failures int
}

// next counts a failure and returns how long to wait. The first free failures
// cost no wait: there are as many other nodes, and one of them may answer at
// once.
func (b *backoff) next(free int) time.Duration {
	b.failures++
	if b.failures <= free {
		return 0
	}
	doublings := min(b.failures-free-1, 10)
	bound := min(backoffFirst<<doublings, backoffLast)
	return rand.N(bound)
}

func (b *backoff) reset() { b.failures = 0 }

// effect is what happens when a request is sent twice.
type effect int

const (
	// reads have no effect.
	reads effect = iota
	// once is for requests with a request ID: they take effect once, however
	// often they are sent.
	once
	// repeats is for requests that take effect each time they are received.
	repeats
)

// attempts is the state of one call across its attempts.
type attempts struct {
	client *Client
	effect effect
	waits  bool // whether an attempt may have no answer for long
	// limit is the time after which an attempt of a wait has failed, if the node responds earlier by itself.
	limit time.Duration
	// lengthy is set if the node may work on the call until the deadline. A retry would start over.
	lengthy bool
	// optional is set if the caller can do without a call that the nodes lack, and so does not
	// wait for their upgrade.
	optional bool
	// id is the request's ID, if it has one, and slot its field in the request.
	id       *requestID
	slot     **conclavev1.RequestId
	replaced bool // whether id has been replaced

	backoff backoff

	began   time.Time // of the latest attempt
	last    *Error    // its error
	unknown bool      // whether an attempt may have taken effect
	resent  bool      // whether one before the latest may have
	// queued is set if a node ended a wait that may still have its position in the wait queue.
	queued bool
}

// inDoubt reports whether the request may have taken effect, or may still be granted.
func (a *attempts) inDoubt() bool { return a.unknown || a.queued }

// ended returns the error to stop with, or nil if another attempt should be made.
func (a *attempts) ended(ctx context.Context) error {
	switch {
	case ctx.Err() != nil:
		return interrupted(ctx, a.last, a.unknown)
	case a.client.ctx.Err() != nil:
		return context.Cause(a.client.ctx)
	case sandbox.Active() && !sandbox.Allows(a.client.Endpoints(), a.client.testEndpoints):
		return invalid("a test uses conclavetest, but this client would call %s; pass the client of the test's server to the code under test", a.client.Endpoints()[0])
	}
	a.began, a.resent = time.Now(), a.inDoubt()
	return nil
}

// share returns how long the next attempt may take. While there are other nodes,
// they get half of the time that is left: this one may accept calls and never
// answer.
func (a *attempts) share(ctx context.Context) time.Duration {
	whole := a.client.requestTimeout
	deadline, ok := ctx.Deadline()
	switch {
	case a.lengthy && ok:
		return max(time.Until(deadline), leastAttempt)
	case a.lengthy:
		return max(whole, lengthyAttempt)
	case !ok || a.effect == repeats || a.client.endpoints.alone():
		return whole
	}
	return min(whole, max(time.Until(deadline)/2, leastAttempt))
}

// silence returns for how long no node has answered the client, now that an attempt has failed.
func (a *attempts) silence() time.Duration {
	since := a.began
	if a.waits {
		since = time.Now() // the node was there until now
	}
	a.client.silent.CompareAndSwap(0, max(since.UnixNano(), a.client.heard.Load()))
	return time.Since(time.Unix(0, a.client.silent.Load()))
}

// replaceID handles NOT_OWNER, and reports whether the request has a new ID. A client ID belongs to
// the user who first sent it, and a user who was deleted and added again is another one. A request
// that may have taken effect keeps its ID, because a new one could apply it twice.
func (a *attempts) replaceID() bool {
	if a.id == nil || a.replaced {
		return false // so the error is about a session
	}
	a.id.retire()
	if a.inDoubt() || a.id.doubted {
		return false
	}
	a.id.replace()
	*a.slot, a.replaced = a.id.proto(), true
	return true
}

// precedesLookup reports whether a node has rejected an attempt for a reason that can pass, before it looked
// up the outcome of earlier attempts.
func precedesLookup(e *Error) bool {
	return isReason(e, reasonNoSpace, reasonQuotaExceeded, reasonNotUpgraded)
}

// failed handles the failure of an attempt at a node. It returns nil, after a
// pause, if the call should be tried again, and otherwise the error for the
// caller.
func (a *attempts) failed(ctx context.Context, at *node, err error) error {
	e := fromWire(err).from(at)
	if !e.retryable() && !(precedesLookup(e) && a.inDoubt()) { // an earlier attempt may have taken effect
		a.client.answered()
		if e.Reason == reasonNotOwner && a.replaceID() {
			a.client.log.Debug("retrying with a new client ID", "endpoint", at.url, "error", e)
			return nil
		}
		if a.unknown && !a.waits && isDenied(e) {
			// The node rejected the retry without looking up the outcome of the earlier attempt.
			return outcomeUnknown(e)
		}
		return e
	}
	if a.optional && e.unknownCall && !at.hinted && a.backoff.failures >= len(a.client.endpoints.nodes)-1 {
		return e
	}
	a.unknown = a.unknown || (a.effect != reads && !e.hadNoEffect())
	if ctx.Err() != nil {
		if !a.waits && ctx.Err() == context.DeadlineExceeded && a.silence() >= heardAfter*time.Duration(len(a.client.endpoints.nodes)) {
			a.client.warnThatNoneServes(cmp.Or(a.last, &Error{Message: "timed out waiting for a response"}))
		}
		// The context cut the attempt short, so its error is no news.
		return interrupted(ctx, a.last, a.unknown)
	}
	// A node without a majority says more than others that cannot be reached. To a wait, it may have
	// said so long ago.
	if a.waits || a.last == nil || a.last.Reason != reasonNoQuorum || e.Reason != reasonUnavailable {
		a.last = e
	}
	if e.notConclave { // the node may be there again, but not for the connections to this server
		a.client.connections.CloseIdle()
	}
	if a.unknown && a.effect == repeats {
		unclear := *e
		unclear.Reason = reasonOutcomeUnknown
		unclear.Message = "the request may or may not have taken effect: " + e.Message
		return &unclear
	}

	free := len(a.client.endpoints.nodes) - 1
	if at.hinted {
		free++
	}
	if e.retryOtherNode() {
		a.client.endpoints.failOver(at)
	} else {
		free = 0 // every node would ask the same leader
	}
	wait := a.backoff.next(free)
	if !e.tooManyConns || a.backoff.failures > free { // otherwise the next node is tried at once
		wait = max(wait, e.RetryAfter)
	}
	if e.retryOtherNode() && a.silence() >= heardAfter && a.backoff.failures > free {
		a.client.warnThatNoneServes(e)
	}
	least := leastAttempt
	if a.backoff.failures > free { // every node has had its turn, so the next one takes as long as this one
		least = min(max(2*time.Since(a.began), least), 5*least)
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < wait+least {
		// An attempt that is cut short would only make the outcome unknown.
		wait = max(wait, time.Until(deadline)+leastAttempt)
	}
	a.client.log.Debug("retrying", "endpoint", at.url, "after", wait, "error", e)
	if !pause.For(ctx, wait) {
		return interrupted(ctx, a.last, a.unknown)
	}
	return nil
}

// run repeats an attempt of a unary call, with failover, until it succeeds or may not be retried.
func (a *attempts) run(ctx context.Context, attempt func(at *node, timeout time.Duration) error) error {
	c := a.client
	for {
		if err := a.ended(ctx); err != nil {
			return err
		}
		at := c.endpoints.pick()
		if a.effect == repeats { // it could not be retried if a hinted node failed
			at = c.endpoints.configured()
		}
		err := attempt(at, a.share(ctx))
		if err != nil && ctx.Err() != nil {
			c.endpoints.doubt(at)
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

// interrupted returns the error of a call whose context is done. It matches the
// context's error and cause, and the last failure.
func interrupted(ctx context.Context, last *Error, unknown bool) error {
	ended := ctx.Err()
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, ended) {
		ended = &endedError{ended, cause}
	}
	if last == nil {
		if !unknown {
			return ended
		}
		last = &Error{Message: "no response yet"}
	}
	failure := *last
	switch {
	case unknown:
		if failure.Reason == reasonNoQuorum {
			// The service's message adds that nothing happened, which is true of one
			// attempt only.
			failure.Message = "there is no quorum"
		}
		return &Error{
			Reason:  reasonOutcomeUnknown,
			Message: "the request may or may not have taken effect",
			cause:   &endedError{ended, &failure},
		}
	case failure.cause != nil:
		ended = &endedError{ended, failure.cause}
	}
	failure.cause = ended
	return &failure
}

// endedError joins the error of a context with the reason behind it.
type endedError struct {
	ended error
	why   error
}

func (e *endedError) Error() string   { return e.why.Error() + ": " + e.ended.Error() }
func (e *endedError) Unwrap() []error { return []error{e.ended, e.why} }

// Timeout reports whether the context's deadline passed, as net.Error does.
func (e *endedError) Timeout() bool { return errors.Is(e.ended, context.DeadlineExceeded) }
