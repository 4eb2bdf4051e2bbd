package conclave

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// This file follows docs/contributing/client-protocol.md, "One call for each partition".

const (
	// restartFactor lengthens the backoff of a retry for a partition's function, to at most 10 s.
	restartFactor = 10
	// steadyCall is how long a call must last to reset that backoff.
	steadyCall = 10 * time.Second
	// leaveTogether is how long a stopping member waits for all calls, before it yields partitions one by one.
	leaveTogether = 200 * time.Millisecond
)

// DoEach joins the group, and calls fn in a goroutine for each partition that the member owns. A rebalance ends the
// contexts of only the partitions that move, and each moves once its own call has returned. If fn returns or panics
// before its context ends, DoEach logs its error and calls it again after a backoff of up to 10 s. Two calls for one
// partition never overlap.
//
// When ctx ends, DoEach waits for all calls, leaves the group and returns nil. It fails with an error that matches
// ErrLost if an administrator removes the member or an explicit session is lost. Without one, it joins again after an
// outage, once all calls have returned.
func (g *Group) DoEach(ctx context.Context, fn func(ctx context.Context, p Partition) error) error {
	all := &partitionCalls{fn: fn}
	err := g.participate(ctx, func(m *membership) error {
		return withOp((&dispatcher{membership: m, calls: all}).run(ctx), "work on the partitions of %q", g.name)
	})
	switch {
	case ctx.Err() != nil && !grant.UnderLostGrant(ctx):
		return nil
	case !all.ran.Load():
		return notStarted(err)
	}
	return err
}

// partitionCalls is what the memberships of one DoEach share.
type partitionCalls struct {
	fn  func(context.Context, Partition) error
	ran atomic.Bool
}

// dispatcher starts, stops and yields the partitions of one membership. Only its runners use other goroutines.
type dispatcher struct {
	*membership
	calls *partitionCalls
	// work ends when all calls have to stop.
	work context.Context
	// owned has the function that stops the runner of each partition. surplus has those that are to be yielded.
	owned   map[int]context.CancelCauseFunc
	surplus map[int]bool
	// ended has the partitions whose runners have ended. It has room for all.
	ended   chan Partition
	runners sync.WaitGroup
	// revision is that of the last share.
	revision int64
}

// run returns when all calls have ended, also if the session is lost.
func (d *dispatcher) run(ctx context.Context) error {
	work, stop := grant.Within(ctx, d.session.lease.Ctx)
	defer stop()
	share, version, err := d.read(work, 0)
	if err != nil {
		return err
	}
	d.session.tenure(d.held).observedAs(kindPartitions)
	work, stop = d.held.DeriveContext(ctx)
	d.work, d.owned, d.ended = work, make(map[int]context.CancelCauseFunc), make(chan Partition, d.of)
	if err = d.follow(work, share, version); errors.Is(err, ErrLost) && ctx.Err() == nil {
		d.held.End(err)
	}
	_ = work.Err() // passes on the cause of a loss
	stop()

	busy, idle := context.WithCancel(d.session.lease.Ctx)
	defer idle()
	go func() {
		d.runners.Wait()
		idle()
	}()
	if pause.For(busy, leaveTogether) && d.held.Err() == nil {
		d.leaveGradually(busy)
	}
	d.runners.Wait() // the next membership could be given a partition that is still running
	return err
}

// leaveGradually yields each partition whose call has ended. If that fails, the leave gives up all of them.
func (d *dispatcher) leaveGradually(ctx context.Context) {
	if d.yield(ctx, nil, true) != nil {
		return
	}
	if share, version, err := d.read(ctx, d.revision); err == nil {
		_ = d.follow(ctx, share, version)
	}
}

// follow applies each share, until ctx ends or a request fails.
func (d *dispatcher) follow(ctx context.Context, share *conclavev1.GroupMember, version *grant.Grant) (err error) {
	for {
		d.apply(share)
		err = d.yieldUntilChanged(ctx, version)
		if version.End(ErrReleased); !errors.Is(err, ErrPartitionsChanged) {
			return err
		}
		if ctx.Err() != nil { // the change must not hide a loss
			return call.ContextError(ctx)
		}
		if share, version, err = d.read(ctx, d.revision); err != nil {
			return err
		}
	}
}

// apply starts the new partitions of a share, and stops its surplus.
func (d *dispatcher) apply(share *conclavev1.GroupMember) {
	d.revision, d.surplus = share.GetRevision(), make(map[int]bool)
	for _, p := range partitionsFrom(d.name, share.GetSurplus()) {
		d.surplus[p.Number] = true
		if stop := d.owned[p.Number]; stop != nil {
			stop(ErrPartitionsChanged)
		} else {
			d.start(p)
		}
	}
	for _, p := range partitionsFrom(d.name, share.GetPartitions()) {
		if d.owned[p.Number] == nil {
			d.start(p)
		}
	}
}

// yieldUntilChanged handles the runners that end, and returns why the share or ctx has ended.
func (d *dispatcher) yieldUntilChanged(ctx context.Context, version *grant.Grant) error {
	var batch []*conclavev1.PartitionRange
	for {
		if len(batch) > 0 && len(d.ended) == 0 {
			if err := d.yield(ctx, batch, false); err != nil {
				return err
			}
			batch = nil
		}
		select {
		case p := <-d.ended:
			delete(d.owned, p.Number)
			if d.surplus[p.Number] {
				batch = append(batch, &conclavev1.PartitionRange{First: uint32(p.Number), Last: uint32(p.Number), Token: int64(p.Token)})
			} else {
				d.start(p) // a later rebalance has left it here
			}
		case <-version.Ctx.Done():
			if len(batch) == 0 {
				return version.Err()
			}
		case <-ctx.Done():
			return call.ContextError(ctx)
		}
	}
}

// start starts the runner of a partition. One that is surplus, or comes during a stop, ends at once.
func (d *dispatcher) start(p Partition) {
	kept, stop := context.WithCancelCause(context.Background())
	d.owned[p.Number] = stop
	if d.surplus[p.Number] || d.work.Err() != nil {
		d.ended <- p
		return
	}
	m := *d.membership
	d.runners.Go(func() {
		defer func() { d.ended <- p }()
		ctx, unwatch := grant.Within(d.work, kept)
		defer unwatch()
		m.repeat(ctx, p, d.calls)
	})
}

// repeat calls the function of a partition until ctx ends.
func (m *membership) repeat(ctx context.Context, p Partition, calls *partitionCalls) {
	for failures := (call.Backoff{}); ctx.Err() == nil; pause.For(ctx, restartFactor*failures.Next(0)) {
		began := time.Now()
		calls.ran.Store(true)
		err := m.callOnce(ctx, p, calls.fn)
		if err != nil && (ctx.Err() == nil || !errors.Is(err, context.Canceled) && !errors.Is(err, context.Cause(ctx))) {
			m.client.calls.Warnings.Warn("conclave: the function of a partition failed", "group", m.name, "partition", p.Number, "error", err)
		}
		if time.Since(began) > steadyCall {
			failures.Reset()
		}
	}
}

func (m *membership) callOnce(ctx context.Context, p Partition, fn func(context.Context, Partition) error) (err error) {
	ctx, cancel := m.held.DeriveContext(ctx) // its end stops what a failed call has started
	defer cancel()
	mine := Partitions{p}
	defer m.fence(mine)()
	t := m.session.tenure(m.held)
	t.kind = kindPartitions
	inner, observed := t.observeBlock(ctx)
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v%s", cause, fault.Callers())
		}
		observed(err, m.held.LostUnderCode())
	}()
	_ = grant.Under(func() { err = fn(inner, mine[0]) }, m.held.NewBlock()) // if it is skipped, ctx has ended
	return err
}
