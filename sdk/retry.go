package conclave

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"github.com/conclavehq/conclave/internal/api/sandbox"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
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
	client *caller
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

	began   time.Time   // of the latest attempt
	last    *fault.Info // its error
	unknown bool        // whether an attempt may have taken effect
	resent  bool        // whether one before the latest may have
	// queued is set if a node ended a wait that may still have its position in the wait queue.
	queued bool
}

// inDoubt reports whether the request may have taken effect, or may still be granted.
func (a *attempts) inDoubt() bool { return a.unknown || a.queued }

// ended returns the error to stop with, or nil if another attempt should be made.
func (a *attempts) ended(ctx context.Context) error {
	switch {
	case ctx.Err() != nil:
		return fault.Interrupted(ctx, a.last, a.unknown)
	case a.client.ctx.Err() != nil:
		return context.Cause(a.client.ctx)
	case sandbox.Active() && !sandbox.Allows(a.client.urls(), a.client.testEndpoints):
		return fault.Invalidf("a test uses conclavetest, but this client would call %s; pass the client of the test's server to the code under test", a.client.urls()[0])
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

// failed handles the failure of an attempt at a node. It returns nil, after a
// pause, if the call should be tried again, and otherwise the error for the
// caller.
func (a *attempts) failed(ctx context.Context, at *node, err error) error {
	e := fault.From(err).At(at.url)
	if !e.Retryable() && !(e.PrecedesLookup() && a.inDoubt()) { // an earlier attempt may have taken effect
		a.client.answered()
		if e.Reason == fault.NotOwner && a.replaceID() {
			a.client.log.Debug("retrying with a new client ID", "endpoint", at.url, "error", e.Err())
			return nil
		}
		if a.unknown && !a.waits && e.Denied() {
			// The node rejected the retry without looking up the outcome of the earlier attempt.
			return fault.WithUnknownOutcome(e.Err())
		}
		return e.Err()
	}
	if a.optional && e.UnknownCall && !at.hinted && a.backoff.failures >= len(a.client.endpoints.nodes)-1 {
		return e.Err()
	}
	a.unknown = a.unknown || (a.effect != reads && !e.HadNoEffect())
	if ctx.Err() != nil {
		if !a.waits && ctx.Err() == context.DeadlineExceeded && a.silence() >= heardAfter*time.Duration(len(a.client.endpoints.nodes)) {
			a.client.warnThatNoneServes(cmp.Or(a.last, &fault.Info{Message: "timed out waiting for a response"}).Err())
		}
		// The context cut the attempt short, so its error adds nothing.
		return fault.Interrupted(ctx, a.last, a.unknown)
	}
	// A node without a majority says more than others that cannot be reached. To a wait, it may have
	// said so long ago.
	if a.waits || a.last == nil || a.last.Reason != fault.NoQuorum || e.Reason != fault.Unavailable {
		a.last = new(e)
	}
	if e.NotConclave { // the node may be there again, but not for the connections to this server
		a.client.connections.CloseIdle()
	}
	if a.unknown && a.effect == repeats {
		return e.With(fault.OutcomeUnknown, "the request may or may not have taken effect: "+e.Message, e.Cause).Err()
	}

	free := len(a.client.endpoints.nodes) - 1
	if at.hinted {
		free++
	}
	if e.RetryOtherNode() {
		a.client.endpoints.failOver(at)
	} else {
		free = 0 // every node would ask the same leader
	}
	wait := a.backoff.next(free)
	if !e.TooManyConns || a.backoff.failures > free { // otherwise the next node is tried at once
		wait = max(wait, e.RetryAfter)
	}
	if e.RetryOtherNode() && a.silence() >= heardAfter && a.backoff.failures > free {
		a.client.warnThatNoneServes(e.Err())
	}
	least := leastAttempt
	if a.backoff.failures > free { // every node has had its turn, so the next one takes as long as this one
		least = min(max(2*time.Since(a.began), least), 5*least)
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < wait+least {
		// An attempt that is cut short would only make the outcome unknown.
		wait = max(wait, time.Until(deadline)+leastAttempt)
	}
	a.client.log.Debug("retrying", "endpoint", at.url, "after", wait, "error", e.Err())
	if !pause.For(ctx, wait) {
		return fault.Interrupted(ctx, a.last, a.unknown)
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

// failOverAfter handles the error of a call that is not retried. If another node may succeed, the caller's next
// call goes there.
func (c *caller) failOverAfter(ctx context.Context, at *node, err error) {
	if endedByCaller(ctx) {
		return
	}
	if e := fault.From(err); e.Retryable() && e.RetryOtherNode() || at.hinted && e.Reason == fault.Unauthenticated {
		c.endpoints.failOver(at)
	}
}

// deadlineSkew is how much earlier than its caller a node may reach a deadline, which is rounded down when it is sent.
const deadlineSkew = 5 * time.Millisecond

// endedByCaller reports whether the cancellation or deadline of ctx explains the failure of a call.
func endedByCaller(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && time.Until(deadline) < deadlineSkew
}
