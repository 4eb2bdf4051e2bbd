package grant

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

// Block is application code that runs under one grant.
type Block struct {
	session *Session
	grant   *Grant
	// signal ends when the code has to stop.
	signal context.Context
	// claim is the deadline of a job, and otherwise nil.
	claim *Deadline
	// implicit is set for a hold from Lock or Campaign in a client with WithExitOnLoss. Its code counts as
	// running until the release, but does not delay Close.
	implicit bool

	// The fields below are protected by Blocks.mu.
	unwatch []func() bool
	overrun *time.Timer // runs from the signal to the end of the time to stop
	due     time.Time   // of overrun
	// finished is set once the code has ended or given the grant up. release, if set, is called then.
	finished bool
	release  func()
}

// Blocks are the open blocks of a session.
type Blocks struct {
	mu   sync.Mutex // protects the fields below
	open map[*Block]struct{}
	// afterLast, if set, is called once no block delays the revocation.
	afterLast func()
	// running counts the functions that have not finished, even if their blocks are closed. afterCode, if set, follows the last.
	running   int
	afterCode func()
}

// Under calls code while the blocks are open, unless one of their grants has ended. It then returns why.
func Under(code func(), all ...*Block) (notStarted error) {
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

// NewBlock returns a block for code that has to stop when the grant ends.
func (g *Grant) NewBlock() *Block { return &Block{session: g.session, grant: g, signal: g.Ctx} }

// NewClaimBlock returns a block for the handler of a job, whose context is signal.
func (g *Grant) NewClaimBlock(signal context.Context, claim *Deadline) *Block {
	return &Block{session: g.session, grant: g, signal: signal, claim: claim}
}

// WatchUntilReleased applies WithExitOnLoss to a hold or term that the application releases itself.
func (g *Grant) WatchUntilReleased() {
	if g.session.shared.exitOnLoss {
		b := g.NewBlock()
		b.implicit = true
		b.begin()
	}
}

func (b *Block) begin() {
	all := &b.session.Blocks
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.open == nil {
		all.open = make(map[*Block]struct{})
	}
	all.open[b] = struct{}{}
	if !b.implicit {
		all.running++
	}
	b.grant.code.Store(b)
	b.watch(b.signal)
}

// watch needs Blocks.mu.
func (b *Block) watch(ctx context.Context) {
	b.unwatch = append(b.unwatch, context.AfterFunc(ctx, func() { b.signaled(context.Cause(ctx)) }))
}

// finish records that the code has ended, or has given the grant up itself. b may be nil.
func (b *Block) finish() {
	if b == nil {
		return
	}
	all := &b.session.Blocks
	all.mu.Lock()
	release, idle := b.release, (func())(nil)
	if !b.finished && !b.implicit {
		idle = all.codeEndedLocked()
	}
	b.finished, b.release = true, nil
	all.mu.Unlock()
	if b.end(); release != nil {
		release()
	}
	if idle != nil {
		idle()
	}
}

// AfterCode calls release once no function runs under a grant that the SDK has ended.
func (s *Session) AfterCode(g *Grant, release func()) {
	b := g.code.Load()
	s.Blocks.mu.Lock()
	later := b != nil && !b.implicit && !b.finished
	if later {
		b.release = release
	}
	s.Blocks.mu.Unlock()
	if !later {
		release()
	}
}

// end closes a block. Further calls do nothing.
func (b *Block) end() {
	all := &b.session.Blocks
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
func (b *Block) signaled(cause error) {
	if errors.Is(cause, fault.ErrReleased) || b.implicit && fault.Is(cause, fault.SessionClosed, fault.Closed) {
		b.end() // the application has given the grant up
		return
	}
	left, all := b.timeToStop(cause), &b.session.Blocks
	all.mu.Lock()
	defer all.mu.Unlock()
	_, open := all.open[b]
	switch due := time.Now().Add(left); {
	case !open:
	case errors.Is(cause, fault.ErrPartitionsChanged): // the member keeps them until its code has ended
		b.watch(b.session.Ctx)
	case b.overrun == nil || due.Before(b.due):
		if b.overrun != nil {
			b.overrun.Stop()
		}
		b.due, b.overrun = due, time.AfterFunc(left, func() { b.overran(cause) })
	}
}

// timeToStop returns how long the code may still run. If the service has not ended the grant, it lasts
// until its lease or claim expires.
func (b *Block) timeToStop(cause error) time.Duration {
	e, _ := fault.As(cause)
	ended := errors.Is(cause, fault.ErrLost) && !e.GivenUp
	left := b.session.Deadline.timeToStop(ended)
	if b.claim != nil {
		left = min(left, b.claim.timeToStop(ended))
	}
	return left
}

// overran reports code that has used up its time to stop. Its grant no longer delays a revocation.
func (b *Block) overran(cause error) {
	c, key := b.session.client, b.session.Grants.keyOf(b.grant)
	if !b.session.Blocks.has(b) || b.implicit && c.Ctx.Err() != nil {
		return
	}
	attrs := []any{"kind", key.KindName(), "name", key.Name, "token", key.Token, "cause", cause}
	if b.claim != nil {
		attrs = append(attrs, "job", key.Job)
	}
	c.Warnings.Error("conclave: code is still running under a lost grant, which another process may hold", attrs...)
	if b.session.shared.exitOnLoss && b.claim == nil && key.Kind != conclavev1.Lost_KIND_BARRIER {
		b.session.shared.exit(key, cause, b.session.exitTimeout())
	}
	b.end()
}

func (all *Blocks) has(b *Block) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	_, open := all.open[b]
	return open
}

// busyLocked reports whether a block delays the revocation.
func (all *Blocks) busyLocked() bool {
	for b := range all.open {
		if !b.implicit {
			return true
		}
	}
	return false
}

func (all *Blocks) list() []*Block {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.Collect(maps.Keys(all.open))
}

// Busy returns the grants under which code is running.
func (all *Blocks) Busy() (grants []*Grant) {
	for _, b := range all.list() {
		if !b.implicit {
			grants = append(grants, b.grant)
		}
	}
	return grants
}

// WhenIdle arranges for f to be called by the end of the last block. It returns false, and does nothing,
// if no block is open.
func (all *Blocks) WhenIdle(f func()) bool {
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
func (s *Session) removedFrom(lost Key, cause error) {
	for _, b := range s.Blocks.list() {
		if key := s.Grants.keyOf(b.grant); key.Kind == lost.Kind && key.Name == lost.Name && key.Token <= lost.Token {
			b.signaled(cause)
		}
	}
}

// shortenTimeToStop applies an outage to the blocks that were signaled before it (rule 9).
func (s *Session) shortenTimeToStop() {
	for _, b := range s.Blocks.list() {
		if b.signal.Err() != nil {
			b.signaled(context.Cause(b.signal))
		}
	}
}
