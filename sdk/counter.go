package conclave

import (
	"context"
	"fmt"
	"iter"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// These are the errors of counters. Error.Value is the counter's current value.
var (
	// ErrOutOfBounds means that a counter would exceed a bound, or allocate an ID twice.
	ErrOutOfBounds = fault.NewSentinel("the counter would go out of bounds", "OUT_OF_BOUNDS")
	// ErrValueChanged means that a counter does not have the expected value.
	ErrValueChanged = fault.NewSentinel("the counter has a different value", "VALUE_CHANGED")
)

// Counter is an atomic counter that can also allocate unique IDs. Each call is applied at most once,
// even if the SDK retries it.
type Counter struct {
	client *Client
	name   string
}

// Counter returns a handle for the named counter, without contacting the cluster. A counter begins at
// 0.
func (c *Client) Counter(name string) *Counter { return &Counter{client: c, name: name} }

// AddOption configures Add. Options: Clamped, NotAbove and NotBelow.
type AddOption interface {
	applyAdd(*conclavev1.AddCounterRequest)
}

type addOptionFunc func(*conclavev1.AddCounterRequest)

func (f addOptionFunc) applyAdd(req *conclavev1.AddCounterRequest) { f(req) }

// NotBelow makes Add fail with ErrOutOfBounds if the counter would fall below n.
func NotBelow(n int64) AddOption {
	return addOptionFunc(func(req *conclavev1.AddCounterRequest) { req.Min = &n })
}

// NotAbove makes Add fail with ErrOutOfBounds if the counter would rise above n.
func NotAbove(n int64) AddOption {
	return addOptionFunc(func(req *conclavev1.AddCounterRequest) { req.Max = &n })
}

// Clamped makes Add clamp the result to NotBelow and NotAbove instead of failing.
func Clamped() AddOption {
	return addOptionFunc(func(req *conclavev1.AddCounterRequest) { req.Clamp = true })
}

// Add adds delta, which may be negative, and returns the new value.
func (c *Counter) Add(ctx context.Context, delta int64, opts ...AddOption) (int64, error) {
	req := &conclavev1.AddCounterRequest{Namespace: c.client.namespaceAddress(), Name: c.name, Delta: delta}
	for _, opt := range opts {
		opt.applyAdd(req)
	}
	res, err := call.Mutate(ctx, c.client.calls, procedures.AddCounter, req, &req.RequestId)
	return res.GetAfter(), withOp(err, "add to counter %q", c.name)
}

// SetOption configures Set. Options: GivenElsewhere and IfValueIs.
type SetOption interface {
	applySet(*conclavev1.SetCounterRequest)
}

type setOptionFunc func(*conclavev1.SetCounterRequest)

func (f setOptionFunc) applySet(req *conclavev1.SetCounterRequest) { f(req) }

// IfValueIs makes Set fail with ErrValueChanged unless the counter has this value.
func IfValueIs(n int64) SetOption {
	return setOptionFunc(func(req *conclavev1.SetCounterRequest) { req.IfValue = &n })
}

// GivenElsewhere declares that another system has allocated IDs up to the value, and possibly more
// since. As a safety margin, the next IDs start 1,000,000 higher.
func GivenElsewhere() SetOption {
	return setOptionFunc(func(req *conclavev1.SetCounterRequest) { req.Given = true })
}

// Set sets the counter and returns its new value. It cannot go below an allocated ID.
func (c *Counter) Set(ctx context.Context, value int64, opts ...SetOption) (int64, error) {
	req := &conclavev1.SetCounterRequest{Namespace: c.client.namespaceAddress(), Name: c.name, Value: value}
	for _, opt := range opts {
		opt.applySet(req)
	}
	res, err := call.Mutate(ctx, c.client.calls, procedures.SetCounter, req, &req.RequestId)
	return res.GetAfter(), withOp(err, "set counter %q", c.name)
}

// IDs is a block of numbers, from First to Last.
type IDs struct{ First, Last int64 }

// Take allocates the next n IDs, which are never reused. A new counter starts with ID 1.
func (c *Counter) Take(ctx context.Context, n int64) (IDs, error) {
	req := &conclavev1.TakeIdsRequest{Namespace: c.client.namespaceAddress(), Name: c.name, Count: n}
	if n < 1 {
		return IDs{}, invalidf("take %d IDs: must be 1 or more", n)
	}
	res, err := call.Mutate(ctx, c.client.calls, procedures.TakeIds, req, &req.RequestId)
	return IDs{First: res.GetFirst(), Last: res.GetLast()}, withOp(err, "take IDs of counter %q", c.name)
}

// CounterDeletion selects the counters that DeleteCounters removes.
type CounterDeletion struct {
	// Name is the name of a counter or, with Prefix, the beginning of the names.
	Name   string
	Prefix bool
	// Force also removes counters that have allocated IDs, which then allocate them again. It requires
	// the admin permission.
	Force bool
}

// DeleteCounters removes counters, so that they are 0 and use no storage. It returns how many it has
// deleted, also after an error, and how many it has kept because they have allocated IDs. It commits once
// for each 1,000 counters.
func (c *Client) DeleteCounters(ctx context.Context, which CounterDeletion, opts ...BulkOption) (deleted, kept int64, err error) {
	for after := ""; ; {
		req := &conclavev1.DeleteCountersRequest{Namespace: c.namespaceAddress(), Name: which.Name, Prefix: which.Prefix, Force: which.Force, After: after}
		res, err := bulkStep(ctx, c, opts, procedures.DeleteCounters, req, &req.RequestId)
		deleted, kept, after = deleted+res.GetDeleted(), kept+res.GetKept(), res.GetNext()
		if after == "" {
			return deleted, kept, withOp(err, "delete counters %q", which.Name)
		}
	}
}

// Wait waits until the counter is at n or above, and returns the value that it reached.
func (c *Counter) Wait(ctx context.Context, n int64, opts ...SessionOption) (int64, error) {
	return inSession(ctx, c.client, nil, opts, func(s *Session) (int64, error) { return s.WaitForCounter(ctx, c.name, n) })
}

// WaitForCounter is Counter.Wait in this session.
func (s *Session) WaitForCounter(ctx context.Context, name string, n int64) (int64, error) {
	req := &conclavev1.AwaitCounterRequest{
		Namespace: s.client.namespaceAddress(), Name: name, AtLeast: n, LeaseId: int64(s.id), WaitForever: true, Card: s.describe(""), Separate: s.shared(),
	}
	res, err := grant.Request[*conclavev1.AwaitCounterRequest, *conclavev1.AwaitCounterResponse]{
		Session: s.lease, Name: name, Method: procedures.AwaitCounter, Req: req, IDField: &req.RequestId,
		Waits: true, Queues: s.asHolder(grant.QueueKey{Name: fmt.Sprintf("counter %q at %d", name, n)}),
	}.Do(ctx)
	return res.GetValue(), withOp(err, "wait for counter %q", name)
}

// CounterInfo describes a counter.
type CounterInfo struct {
	Name  string
	Value int64
	// Given is the highest allocated ID, or 0 if there is none.
	Given int64
	// Waiters lists the waiters in ascending order of their target values.
	Waiters []CounterWaiter
}

// CounterWaiter is a wait for a value.
type CounterWaiter struct {
	AtLeast int64
	Lease   LeaseID
	Card    Card
}

// Info returns the counter with its first 100 waiters.
func (c *Counter) Info(ctx context.Context) (*CounterInfo, error) {
	res, err := call.Read(ctx, c.client.calls, procedures.GetCounter, &conclavev1.GetCounterRequest{Namespace: c.client.namespaceAddress(), Name: c.name})
	if err != nil {
		return nil, withOp(err, "get counter %q", c.name)
	}
	return counterFrom(res.GetCounter()), nil
}

// Counters iterates over the counters that are not 0 or have allocated IDs and whose names start with
// prefix, in order of name. It fetches one page at a time.
func (c *Client) Counters(ctx context.Context, prefix string) iter.Seq2[*CounterInfo, error] {
	return pages(ctx, c, procedures.ListCounters, func(last *conclavev1.Counter) *conclavev1.ListCountersRequest {
		return &conclavev1.ListCountersRequest{Namespace: c.namespaceAddress(), Prefix: prefix, After: last.GetName(), Limit: pageSize}
	}, (*conclavev1.ListCountersResponse).GetCounters, counterFrom, "list counters")
}

func counterFrom(c *conclavev1.Counter) *CounterInfo {
	return &CounterInfo{
		Name: c.GetName(), Value: c.GetValue(), Given: c.GetGiven(),
		Waiters: each(c.GetWaiters(), func(w *conclavev1.CounterWaiter) CounterWaiter {
			return CounterWaiter{AtLeast: w.GetAtLeast(), Lease: LeaseID(w.GetLeaseId()), Card: cardFrom(w.GetCard())}
		}),
	}
}
