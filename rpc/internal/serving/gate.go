// Package serving decides whether a server serves its clients or sends them to other nodes. It sends them
// away permanently once it drains, and temporarily while the node is aside.
package serving

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/rpc/apierror"
)

const (
	// check is how often the node's condition is read.
	check = 250 * time.Millisecond
	// turnLasts is how often a slow node ends its watches.
	turnLasts = 30 * time.Second
)

// Gate follows the condition of a node. It is safe for concurrent use.
type Gate struct {
	period, turn atomic.Pointer[context.Context]
	slow, lags   atomic.Bool
}

// NewGate returns a gate that follows a condition until draining is done. With nil, the node is never aside.
func NewGate(draining context.Context, current func() condition.Condition) *Gate {
	g := new(Gate)
	end, endTurn := open(draining, &g.period), open(context.WithoutCancel(draining), &g.turn)
	if current != nil {
		go g.follow(draining, current, end, endTurn)
	}
	return g
}

func (g *Gate) follow(draining context.Context, current func() condition.Condition, end, endTurn context.CancelCauseFunc) {
	var turned time.Time
	for last := condition.Well; pause.For(draining, check); {
		now := current()
		g.lags.Store(now.Slow())
		// A distant node keeps its watches, because its clients may be distant too.
		g.slow.Store(now == condition.SlowDisk || now == condition.SlowCPU)
		if g.Slow() && time.Since(turned) >= turnLasts {
			ended := endTurn
			endTurn, turned = open(context.WithoutCancel(draining), &g.turn), time.Now()
			ended(nil)
		}
		if last.Aside() && !now.Aside() {
			end = open(draining, &g.period)
		} else if now.Aside() {
			end(apierror.AsideError(now))
		}
		last = now
	}
}

func open(parent context.Context, current *atomic.Pointer[context.Context]) context.CancelCauseFunc {
	next, end := context.WithCancelCause(parent)
	current.Store(&next)
	return end
}

// Turn returns a context that is done when a slow node ends its watches. Clients resume them at another
// node or, if they know none, at this one.
func (g *Gate) Turn() context.Context { return *g.turn.Load() }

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

// Slow reports whether the node ends its watches from time to time.
func (g *Gate) Slow() bool { return g.slow.Load() }

// Lags is Slow, but includes a slow network.
func (g *Gate) Lags() bool { return g.lags.Load() }
