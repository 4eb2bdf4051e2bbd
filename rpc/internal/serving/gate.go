// Package serving decides whether a server serves its clients or sends them to other nodes. It sends them
// away permanently once it drains, and temporarily while the node is aside.
package serving

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/condition"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/rpc/apierror"
)

// check is how often the node's condition is read.
const check = 250 * time.Millisecond

// Gate follows the condition of a node. It is safe for concurrent use.
type Gate struct {
	period atomic.Pointer[context.Context]
}

// NewGate returns a gate that follows a condition until draining is done. With nil, the node is never aside.
func NewGate(draining context.Context, current func() condition.Condition) *Gate {
	g := new(Gate)
	if g.period.Store(&draining); current != nil {
		go g.follow(draining, current, g.open(draining))
	}
	return g
}

func (g *Gate) follow(draining context.Context, current func() condition.Condition, end context.CancelCauseFunc) {
	for last := condition.Well; pause.For(draining, check); {
		now := current()
		if last.Aside() && !now.Aside() {
			end = g.open(draining)
		} else if now.Aside() {
			end(apierror.AsideError(now))
		}
		last = now
	}
}

func (g *Gate) open(draining context.Context) context.CancelCauseFunc {
	period, end := context.WithCancelCause(draining)
	g.period.Store(&period)
	return end
}

// Period returns a context that is done when the server drains or the node steps aside. After the node has
// returned, it is a new one.
func (g *Gate) Period() context.Context { return *g.period.Load() }

// Aside returns an apierror.AsideError while the node is aside, and otherwise nil.
func (g *Gate) Aside() error { return Aside(g.Period()) }

// Aside returns an apierror.AsideError if a period has ended because the node stepped aside, and otherwise nil.
func Aside(period context.Context) error {
	if period.Err() == nil { // unlike Cause, this takes no lock
		return nil
	}
	if aside, ok := errors.AsType[apierror.AsideError](context.Cause(period)); ok {
		return aside
	}
	return nil
}
