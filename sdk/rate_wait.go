package conclave

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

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
		return withOp(interrupted(ctx, nil, false), "take from %q", r.name)
	}
	defer r.client.rateWaits.add(ctx)()

	// The requests outlast a cancellation: only the response identifies the reservation.
	requests, stop := outlast(ctx, refundTimeout)
	defer stop()
	taken, err := r.reserveBy(ctx, requests)
	if err != nil || pause.For(ctx, taken.Wait) {
		return err
	}
	if err := r.Cancel(requests, taken); err != nil {
		r.client.log.Warn("rate limit: the token of a canceled wait was not returned", "name", r.name, "error", err)
	}
	return withOp(interrupted(ctx, nil, false), "take from %q", r.name)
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
		return taken, &endedError{interrupted(ctx, nil, false), err}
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
