package call

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/connection"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// Reattach limits one attempt of a wait. The same request is then sent again,
// which keeps its request ID known to the service and its connection alive in
// proxies.
const Reattach = 4 * time.Minute

// Read makes a call that changes nothing.
func Read[Req, Res procedures.Message](ctx context.Context, c *Client, m procedures.Procedure[Req, Res], req Req) (Res, error) {
	return Do(ctx, c, Reads, m, req)
}

// Mutate makes a call that takes effect exactly once. slot is the request's field
// for its ID.
func Mutate[Req, Res procedures.Message](ctx context.Context, c *Client, m procedures.Procedure[Req, Res], req Req, slot **conclavev1.RequestId) (Res, error) {
	id := c.QuickIDs.Begin()
	defer id.End()
	return MutateAs(ctx, c, id, m, req, slot)
}

// MutateAs is Mutate with a request ID that the caller ends, so that it can send
// the request again to learn the outcome.
func MutateAs[Req, Res procedures.Message](ctx context.Context, c *Client, id *RequestID, m procedures.Procedure[Req, Res], req Req, slot **conclavev1.RequestId) (Res, error) {
	*slot = id.Proto()
	a := Attempts{Client: c, Effect: Once, ID: id, Slot: slot}
	res, err := Retry(ctx, &a, m, req)
	id.doubted = id.doubted || a.InDoubt()
	return res, err
}

// Do makes a call that is answered at once, and retries it.
func Do[Req, Res procedures.Message](ctx context.Context, c *Client, effect Effect, m procedures.Procedure[Req, Res], req Req) (Res, error) {
	return Retry(ctx, &Attempts{Client: c, Effect: effect}, m, req)
}

// Retry is Do for a caller that inspects the attempts afterwards.
func Retry[Req, Res procedures.Message](ctx context.Context, a *Attempts, m procedures.Procedure[Req, Res], req Req) (none Res, _ error) {
	if err := resolveNamespace(ctx, a.Client, req); err != nil {
		return none, err
	}
	return retry(ctx, a, m, req)
}

// Wait makes a call that may join a wait queue, and retries it. Its request ID lets
// each attempt find the position that the first one took (promise R4).
func Wait[Req, Res procedures.Message](ctx context.Context, a *Attempts, m procedures.Procedure[Req, Res], req Req) (none Res, _ error) {
	c := a.Client
	if err := resolveNamespace(ctx, c, req); err != nil {
		return none, err
	}
	var waiter connection.Waiter
	defer waiter.End()
	for {
		if err := a.ended(ctx); err != nil {
			return none, err
		}
		at, attached, stop := c.Endpoints.Attach(ctx)
		sent := time.Now()
		var res Res
		err := c.Authenticated(attached, at, a.share(ctx), func() (err error) {
			logins := c.User.Count()
			res, err = connection.Wait(attached, cmp.Or(a.Limit, Reattach), &waiter, at.Long.Services, m, req)
			// A token can be revoked while the request has its position in the queue.
			a.Unknown = a.Unknown || err != nil && fault.From(err).Reason == fault.Unauthenticated
			// It can also expire there, and Call then resends the request with the newer one.
			a.Unknown = a.Unknown || err != nil && c.User.IsIdentity() && c.User.Count() != logins
			return err
		})
		// The node answers shortly before the attempt times out.
		again := evicted(attached) || a.Limit == 0 && waiter.Timeout > 0 && time.Since(sent) >= waiter.Timeout-time.Second
		stop()
		if err == nil {
			c.answered()
			return res, nil
		}
		// These end the call, possibly after the request has joined the wait queue.
		a.queued = a.queued || fault.From(err).Has(fault.ShuttingDown, fault.NoQuorum, fault.Overloaded, fault.Internal)
		if again && ctx.Err() == nil && fault.From(err).Retryable() {
			c.answered()
			a.Unknown = true
			a.backoff.Reset()
			continue
		}
		if err := a.failed(ctx, at, err); err != nil {
			return none, err
		}
	}
}

// RenewOnce makes one attempt to renew a lease.
func (c *Client) RenewOnce(ctx context.Context, at *Node, req *conclavev1.RenewLeaseRequest) (*conclavev1.RenewLeaseResponse, error) {
	req.Namespace = c.NamespaceAddress()
	res, err := CallNode(ctx, c, at, at.Renewals, Reattach, procedures.RenewLease, false, req)
	if err != nil {
		e := fault.From(err)
		if ctx.Err() == nil && e.Retryable() && e.RetryOtherNode() {
			c.Endpoints.FailOver(at)
		}
		return nil, c.Errors.Of(e)
	}
	c.answered()
	return res, nil
}

// maxParallel is how many calls InParallel makes at a time. They share commits, so a worker with
// thousands of jobs extends all their claims in time.
const maxParallel = 128

// InParallel calls do for each item, maxParallel at a time.
func InParallel[T any](items []T, do func(T)) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	slots := make(chan struct{}, maxParallel)
	for _, item := range items {
		slots <- struct{}{}
		tasks.Go(func() {
			defer func() { <-slots }()
			do(item)
		})
	}
}
