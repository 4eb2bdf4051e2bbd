package conclave

import (
	"context"
	"iter"
	"maps"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// ErrLimited means that a rate limit is reached; RetryAfter is how long to wait before
// trying again. Nothing was taken.
var ErrLimited = fault.NewSentinel("the rate limit is reached", "RATE_LIMITED")

// Rate is a rate limiter shared by all clients that use its name. It is a token bucket that refills at
// a constant rate.
type Rate struct {
	client *Client
	name   string
	rate   *conclavev1.Rate
}

// RateOption configures a Rate. Options: Burst, Per and PerSecond.
type RateOption interface {
	applyRate(*conclavev1.Rate)
}

type rateOptionFunc func(*conclavev1.Rate)

func (f rateOptionFunc) applyRate(r *conclavev1.Rate) { f(r) }

// PerSecond adds n tokens in each second.
func PerSecond(n int) RateOption { return Per(time.Second, n) }

// Per adds n tokens in each period of up to 366 days.
func Per(period time.Duration, n int) RateOption {
	return rateOptionFunc(func(r *conclavev1.Rate) { r.Tokens, r.Period = int64(n), durationpb.New(period) })
}

// Burst sets the capacity of the bucket. The default is the number of tokens in one period.
func Burst(n int) RateOption {
	return rateOptionFunc(func(r *conclavev1.Rate) { r.Burst = int64(n) })
}

func rateOf(opts []RateOption) *conclavev1.Rate {
	if len(opts) == 0 {
		return nil
	}
	rate := &conclavev1.Rate{}
	for _, opt := range opts {
		opt.applyRate(rate)
	}
	return rate
}

// Rate returns a handle for the named rate limit, without contacting the cluster. An override from
// Rate.Set takes precedence over the options, which can then be omitted.
func (c *Client) Rate(name string, opts ...RateOption) *Rate {
	return &Rate{client: c, name: name, rate: rateOf(opts)}
}

// Take takes a token, or fails with ErrLimited if there is none.
func (r *Rate) Take(ctx context.Context) error {
	_, err := r.Reserve(ctx, 1, 0)
	return err
}

// Reservation is the result of Reserve.
type Reservation struct {
	// Wait is how long the caller must wait before it proceeds.
	Wait time.Duration
	// Left is how many tokens are left.
	Left int64
	// ID identifies the wait to Cancel. It is empty if there is no wait, or it cannot be canceled.
	ID string
}

// Reserve reserves n tokens if they become available within the given time. It does not wait for them:
// the caller must sleep for Reservation.Wait, or call Cancel. If n is 0, it sends no request.
func (r *Rate) Reserve(ctx context.Context, n int, within time.Duration) (Reservation, error) {
	if n == 0 {
		return Reservation{}, nil // to the service, 0 means 1
	}
	req := &conclavev1.TakeRateRequest{
		Namespace: r.client.namespaceAddress(), Name: r.name, Tokens: int64(n), Rate: r.rate, Wait: optional(within),
	}
	res, err := call.Mutate(ctx, r.client.calls, procedures.TakeRate, req, &req.RequestId)
	if err != nil {
		return Reservation{}, withOp(err, "take from %q", r.name)
	}
	return Reservation{Wait: res.GetWait().AsDuration(), Left: res.GetLeft(), ID: res.GetReservation()}, nil
}

// Cancel returns the tokens of a reservation that the caller will not use. It has no effect if the
// wait is over or was already canceled.
func (r *Rate) Cancel(ctx context.Context, taken Reservation) error {
	if taken.ID == "" {
		return nil
	}
	req := &conclavev1.CancelRateRequest{Namespace: r.client.namespaceAddress(), Name: r.name, Reservation: taken.ID}
	_, err := call.Mutate(ctx, r.client.calls, procedures.CancelRate, req, &req.RequestId)
	return withOp(err, "cancel a wait for %q", r.name)
}

// RateInfo describes a rate limit.
type RateInfo struct {
	Name string
	// Tokens are added in each Period, up to Burst. All three are 0 if the bucket is full and has no
	// override.
	Tokens int64
	Period time.Duration
	Burst  int64
	// Set reports whether the rate is an override from Rate.Set.
	Set bool
	// Left is the number of available tokens, and FullIn is the time until the bucket is full.
	Left   int64
	FullIn time.Duration
}

// Set overrides the rate for all callers. Without options, it removes the override, so that the
// callers' own rates apply again.
func (r *Rate) Set(ctx context.Context, opts ...RateOption) error {
	req := &conclavev1.SetRateRequest{Namespace: r.client.namespaceAddress(), Name: r.name, Rate: rateOf(opts)}
	_, err := call.Mutate(ctx, r.client.calls, procedures.SetRate, req, &req.RequestId)
	return withOp(err, "set the rate of %q", r.name)
}

// Info returns the state of the rate limit.
func (r *Rate) Info(ctx context.Context) (*RateInfo, error) {
	res, err := call.Read(ctx, r.client.calls, procedures.GetRate, &conclavev1.GetRateRequest{Namespace: r.client.namespaceAddress(), Name: r.name})
	if err != nil {
		return nil, withOp(err, "get the rate of %q", r.name)
	}
	return rateFrom(res.GetRate()), nil
}

// RatesOption configures Rates. Option: OnlySet.
type RatesOption interface {
	applyRates(*conclavev1.ListRatesRequest)
}

type ratesOptionFunc func(*conclavev1.ListRatesRequest)

func (f ratesOptionFunc) applyRates(req *conclavev1.ListRatesRequest) { f(req) }

// OnlySet omits the rate limits that have no override.
func OnlySet() RatesOption {
	return ratesOptionFunc(func(req *conclavev1.ListRatesRequest) { req.Set = true })
}

// Rates iterates over the rate limits whose names start with prefix and that have an override or are
// not full, in order of name. It fetches one page at a time.
func (c *Client) Rates(ctx context.Context, prefix string, opts ...RatesOption) iter.Seq2[*RateInfo, error] {
	return pages(ctx, c, procedures.ListRates, func(last *conclavev1.RateState) *conclavev1.ListRatesRequest {
		req := &conclavev1.ListRatesRequest{Namespace: c.namespaceAddress(), Prefix: prefix, After: last.GetName(), Limit: pageSize}
		for _, opt := range opts {
			opt.applyRates(req)
		}
		return req
	}, (*conclavev1.ListRatesResponse).GetRates, rateFrom, "list rates")
}

func rateFrom(r *conclavev1.RateState) *RateInfo {
	return &RateInfo{
		Name: r.GetName(), Set: r.GetSet(), Left: r.GetLeft(), FullIn: r.GetFullIn().AsDuration(),
		Tokens: r.GetRate().GetTokens(), Period: r.GetRate().GetPeriod().AsDuration(), Burst: r.GetRate().GetBurst(),
	}
}

const (
	// longestReservation is the longest wait that the service accepts.
	longestReservation = 24 * time.Hour
	// refundTimeout is how long a canceled Wait tries to return its token.
	refundTimeout = 2 * time.Second
)

// Wait takes a token and blocks until it is available, in FIFO order. If that would be after the
// deadline of ctx, it fails with ErrLimited at once and takes nothing. If ctx is canceled, Wait
// returns the token, which takes up to 2 s if the cluster does not respond.
func (r *Rate) Wait(ctx context.Context) error {
	if ctx.Err() != nil {
		return withOp(call.ContextError(ctx), "take from %q", r.name)
	}
	defer r.client.rateWaits.add(ctx)()

	// The requests outlast a cancellation: only the response identifies the reservation.
	requests, stop := grant.Outlast(ctx, refundTimeout, errStopping)
	defer stop()
	taken, err := r.reserveBy(ctx, requests)
	if err != nil || pause.For(ctx, taken.Wait) {
		return err
	}
	if err := r.Cancel(requests, taken); err != nil {
		r.client.calls.Log.Warn("rate limit: the token of a canceled wait was not returned", "name", r.name, "error", err)
	}
	return withOp(call.ContextError(ctx), "take from %q", r.name)
}

// reserveBy reserves a token that is due by the deadline of ctx, with a request in requests.
func (r *Rate) reserveBy(ctx, requests context.Context) (Reservation, error) {
	within := longestReservation
	if deadline, ok := ctx.Deadline(); ok {
		within = min(within, max(0, time.Until(deadline)))
		var cancel context.CancelFunc
		requests, cancel = context.WithDeadline(requests, deadline)
		defer cancel()
	}
	taken, err := r.Reserve(requests, 1, within)
	if err != nil && requests.Err() != nil {
		<-ctx.Done() // requests ends no earlier
		return taken, fault.Ended(call.ContextError(ctx), err)
	}
	return taken, err
}

// rateWaits are the running calls of Rate.Wait, so that closing the client right after canceling
// them does not lose their tokens.
type rateWaits struct {
	mu      sync.Mutex
	running map[chan struct{}]context.Context // the channel is closed when the call returns
}

// add records a call until done is called.
func (w *rateWaits) add(ctx context.Context) (done func()) {
	returned := make(chan struct{})
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running == nil {
		w.running = make(map[chan struct{}]context.Context)
	}
	w.running[returned] = ctx
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.running, returned)
		close(returned)
	}
}

// awaitCanceled waits for the calls whose context is done, for at most refundTimeout.
func (w *rateWaits) awaitCanceled() {
	w.mu.Lock()
	running := maps.Clone(w.running)
	w.mu.Unlock()
	for returned, ctx := range running {
		if ctx.Err() != nil {
			<-returned
		}
	}
}
