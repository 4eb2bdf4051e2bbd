package conclave

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// This file is the one place in which the SDK runs the application's code under a grant
// (docs/contributing/client-protocol.md, "Application code").

// block is application code that runs under one grant.
type block struct {
	session *liveSession
	grant   *grant
	// signal ends when the code has to stop.
	signal context.Context
	// claim is the deadline of a job, and otherwise nil.
	claim *deadline
	// implicit is set for a hold from Lock or Campaign in a client with WithExitOnLoss. Its code counts as
	// running until the release, but does not delay Close.
	implicit bool

	// The fields below are protected by blocks.mu.
	unwatch []func() bool
	overrun *time.Timer // runs from the signal to the end of the time to stop
	due     time.Time   // of overrun
	// finished is set once the code has ended or given the grant up. release, if set, is called then.
	finished bool
	release  func()
}

// blocks are the open blocks of a session.
type blocks struct {
	mu   sync.Mutex // protects the fields below
	open map[*block]struct{}
	// afterLast, if set, is called once no block delays the revocation.
	afterLast func()
}

// under calls code while the blocks are open, unless one of their grants has ended. It then returns why.
func under(code func(), all ...*block) (notStarted error) {
	// Close cancels the grants before it looks for blocks, so either it finds these, or they find it.
	for _, b := range all {
		b.begin()
		defer b.finish()
	}
	for _, b := range all {
		if b.signal.Err() != nil {
			return context.Cause(b.signal)
		}
	}
	code()
	return nil
}

// newBlock returns a block for code that has to stop when the grant ends.
func (g *grant) newBlock() *block { return &block{session: g.session, grant: g, signal: g.ctx} }

// newClaimBlock returns a block for the handler of a job, whose context is signal.
func (g *grant) newClaimBlock(signal context.Context, claim *deadline) *block {
	return &block{session: g.session, grant: g, signal: signal, claim: claim}
}

// watchUntilReleased applies WithExitOnLoss to a hold or term that the application releases itself.
func (g *grant) watchUntilReleased() {
	if g.session.shared.exitOnLoss {
		b := g.newBlock()
		b.implicit = true
		b.begin()
	}
}

func (b *block) begin() {
	all := &b.session.blocks
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.open == nil {
		all.open = make(map[*block]struct{})
	}
	all.open[b] = struct{}{}
	b.grant.code.Store(b)
	b.watch(b.signal)
}

// watch needs blocks.mu.
func (b *block) watch(ctx context.Context) {
	b.unwatch = append(b.unwatch, context.AfterFunc(ctx, func() { b.signaled(context.Cause(ctx)) }))
}

// finish records that the code has ended, or has given the grant up itself. b may be nil.
func (b *block) finish() {
	if b == nil {
		return
	}
	all := &b.session.blocks
	all.mu.Lock()
	release := b.release
	b.finished, b.release = true, nil
	all.mu.Unlock()
	if b.end(); release != nil {
		release()
	}
}

// afterCode calls release once no function runs under a grant that the SDK has ended.
func (s *liveSession) afterCode(g *grant, release func()) {
	b := g.code.Load()
	s.blocks.mu.Lock()
	later := b != nil && !b.implicit && !b.finished
	if later {
		b.release = release
	}
	s.blocks.mu.Unlock()
	if !later {
		release()
	}
}

// end closes a block. Further calls do nothing.
func (b *block) end() {
	all := &b.session.blocks
	all.mu.Lock()
	delete(all.open, b)
	for _, stop := range b.unwatch {
		stop()
	}
	if b.overrun != nil {
		b.overrun.Stop()
	}
	var last func()
	if all.afterLast != nil && !all.busyLocked() {
		last, all.afterLast = all.afterLast, nil
	}
	all.mu.Unlock()
	if last != nil {
		last()
	}
}

// signaled starts the time to stop, or shortens it.
func (b *block) signaled(cause error) {
	if errors.Is(cause, fault.ErrReleased) || b.implicit && fault.Is(cause, fault.SessionClosed, fault.Closed) {
		b.end() // the application has given the grant up
		return
	}
	left, all := b.timeToStop(cause), &b.session.blocks
	all.mu.Lock()
	defer all.mu.Unlock()
	_, open := all.open[b]
	switch due := time.Now().Add(left); {
	case !open:
	case errors.Is(cause, fault.ErrPartitionsChanged): // the member keeps them until its code has ended
		b.watch(b.session.ctx)
	case b.overrun == nil || due.Before(b.due):
		if b.overrun != nil {
			b.overrun.Stop()
		}
		b.due, b.overrun = due, time.AfterFunc(left, func() { b.overran(cause) })
	}
}

// timeToStop returns how long the code may still run. If the service has not ended the grant, it lasts
// until its lease or claim expires.
func (b *block) timeToStop(cause error) time.Duration {
	e, _ := fault.As(cause)
	ended := errors.Is(cause, fault.ErrLost) && !e.GivenUp
	left := b.session.deadline.timeToStop(ended)
	if b.claim != nil {
		left = min(left, b.claim.timeToStop(ended))
	}
	return left
}

// overran reports code that has used up its time to stop. Its grant no longer delays a revocation.
func (b *block) overran(cause error) {
	c, key := b.session.client, b.session.grants.keyOf(b.grant)
	if !b.session.blocks.has(b) || b.implicit && c.ctx.Err() != nil {
		return
	}
	attrs := []any{"kind", key.kindName(), "name", key.name, "token", key.token, "cause", cause}
	if b.claim != nil {
		attrs = append(attrs, "job", key.job)
	}
	c.warnings.Error("conclave: code is still running under a lost grant, which another process may hold", attrs...)
	if b.session.shared.exitOnLoss && b.claim == nil && key.kind != conclavev1.Lost_KIND_BARRIER {
		b.session.shared.exit(key, cause, b.session.exitTimeout())
	}
	b.end()
}

func (all *blocks) has(b *block) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	_, open := all.open[b]
	return open
}

// busyLocked reports whether a block delays the revocation.
func (all *blocks) busyLocked() bool {
	for b := range all.open {
		if !b.implicit {
			return true
		}
	}
	return false
}

func (all *blocks) list() []*block {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.Collect(maps.Keys(all.open))
}

// busy returns the grants under which code is running.
func (all *blocks) busy() (grants []*grant) {
	for _, b := range all.list() {
		if !b.implicit {
			grants = append(grants, b.grant)
		}
	}
	return grants
}

// whenIdle arranges for f to be called by the end of the last block. It returns false, and does nothing,
// if no block is open.
func (all *blocks) whenIdle(f func()) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	busy := all.busyLocked()
	if busy {
		all.afterLast = f
	}
	return busy
}

// removedFrom starts the time to stop of a group's member that was removed. If its partitions had
// changed before, its grant has ended already, and cannot report that.
func (s *liveSession) removedFrom(lost grantKey, cause error) {
	for _, b := range s.blocks.list() {
		if key := s.grants.keyOf(b.grant); key.kind == lost.kind && key.name == lost.name && key.token <= lost.token {
			b.signaled(cause)
		}
	}
}

// shortenTimeToStop applies an outage to the blocks that were signaled before it (rule 9).
func (s *liveSession) shortenTimeToStop() {
	for _, b := range s.blocks.list() {
		if b.signal.Err() != nil {
			b.signaled(context.Cause(b.signal))
		}
	}
}
