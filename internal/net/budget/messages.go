package budget

import (
	"context"
	"errors"
	"time"
)

// patience is how long a call waits for memory. It is enough for a stalled client to be disconnected.
const patience = 2*stallTime + stallTime/2

// An account holds memory for one response at a time, and releases it before it waits. So no two accounts wait
// for each other.

func (a *Account) setLocked(hold Hold) {
	a.response.Release()
	a.response = hold
}

// Holds reports whether the account holds memory for a response.
func (a *Account) Holds() (holds bool) {
	_ = a.change(func() error {
		holds = a.response.pool != nil
		return nil
	})
	return holds
}

// Settle holds memory for a response that exists already, even if it exceeds the budget. 0 releases the memory.
func (a *Account) Settle(cost int) {
	_ = a.change(func() error {
		a.settleLocked(cost)
		return nil
	})
}

func (a *Account) settleLocked(cost int) {
	if Free(cost) {
		a.setLocked(Hold{})
	} else {
		a.setLocked(a.node.Force(cost))
	}
}

// Cover is Settle, unless the account holds more.
func (a *Account) Cover(cost int) {
	_ = a.change(func() error {
		if cost > a.response.bytes {
			a.settleLocked(cost)
		}
		return nil
	})
}

// Exempt makes later responses pass without waiting, because the call has taken effect and must not fail.
func (a *Account) Exempt() {
	_ = a.change(func() error {
		a.exempt = true
		return nil
	})
}

// Try holds memory for a response instead of the previous one, unless it would have to wait.
func (a *Account) Try(cost int) bool {
	return a.change(func() error {
		if a.exempt || cost <= a.response.bytes {
			a.settleLocked(cost)
			return nil
		}
		a.setLocked(Hold{})
		hold, ok := a.node.Try(cost)
		if a.response = hold; !ok {
			return ErrOverloaded
		}
		return nil
	}) == nil
}

// Wait holds memory for a response instead of the previous one. A call fails with ErrOverloaded if that takes long.
func (a *Account) Wait(ctx context.Context, cost int) error {
	if a.Try(cost) {
		return nil
	}
	return a.await(ctx, a.node.poolOf(cost), func() int { return cost }, &a.response)
}

// Expect is Wait for a response that costs at most bound.
func (a *Account) Expect(ctx context.Context, e *Estimate, bound int) error {
	cost := e.Cost(bound)
	if a.Try(cost) {
		return nil
	}
	return a.await(ctx, a.node.poolOf(cost), func() int { return e.Cost(bound) }, &a.response)
}

// await waits for memory in a pool, and stores it in a field of the account.
func (a *Account) await(ctx context.Context, from *pool, cost func() int, into *Hold) error {
	stream := a.Streams()
	if !stream {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	hold, err := from.wait(ctx, cost)
	if err != nil && !stream {
		if errors.Is(err, context.DeadlineExceeded) {
			a.node.timedOut.Store(time.Now().UnixNano())
		}
		return ErrOverloaded
	}
	_ = a.change(func() error {
		hold, *into = *into, hold
		return nil
	})
	hold.Release()
	return err
}

// Load calls read, which returns the cost of what it has read, until there is memory for that. In between it calls
// drop and waits, so that a waiting account has nothing in memory.
func (a *Account) Load(ctx context.Context, read func() (cost int, err error), drop func()) error {
	for {
		cost, err := read()
		if err != nil || a.Try(cost) {
			return err
		}
		drop()
		if err := a.Wait(ctx, cost+cost/4); err != nil { // it may have grown by then
			return err
		}
	}
}

// Turns returns the turns in which the account reads pages.
func (a *Account) Turns() (turns *Turns) {
	_ = a.change(func() error {
		if a.stream {
			turns = &a.node.streamTurns
		} else if !a.exempt {
			turns = &a.node.callTurns
		}
		return nil
	})
	return turns
}

// Rest releases the memory of a stream's last messages, and waits until the client is ready for more.
func (a *Account) Rest(ctx context.Context) error {
	if a.Settle(0); a == nil || a.Pause == nil {
		return nil
	}
	return a.Pause(ctx)
}

// Detach passes the memory for the response to the caller.
func (a *Account) Detach() (hold Hold) {
	_ = a.change(func() error {
		hold, a.response = a.response, Hold{}
		return nil
	})
	return hold
}

func (a *Account) releaseUploadLocked() {
	a.upload.Release()
	a.borrowed.Release()
	a.upload, a.borrowed = Hold{}, Claim{}
}

// TryUpload holds memory for a request of size bytes instead of the previous one, unless it would have to wait.
// Admit releases the memory, and so does a size of 0.
func (a *Account) TryUpload(size int) bool {
	return a.change(func() (err error) {
		if a.releaseUploadLocked(); size <= FreeUpload {
			return nil
		}
		var ok bool
		if a.upload, ok = a.node.uploads.try(2 * size); !ok {
			a.borrowed, ok = a.node.Open.within(2*size, borrowed)
		}
		if !ok {
			a.node.uploadDeferred.Store(time.Now().UnixNano()) // so that stalled uploads end
			return ErrOverloaded
		}
		return nil
	}) == nil
}

// Upload is TryUpload, but waits as Wait does. It may call size again while it waits.
func (a *Account) Upload(ctx context.Context, size func() int) error {
	if a.TryUpload(size()) {
		return nil
	}
	return a.await(ctx, &a.node.uploads, func() int { return 2 * size() }, &a.upload)
}
