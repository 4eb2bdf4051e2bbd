package workload

import (
	"context"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

const (
	// numberPatience bounds a wait for a value.
	numberPatience = 2 * time.Second
	// The gate is a counter that is at gateOpen only when all faults are healed.
	gateName    = "numbers/gate"
	gateOpen    = 1000
	gateWaiters = 3
)

// await waits for what a counter will soon be at.
func (n *numberClient) await(key string) {
	if !n.join() {
		return
	}
	seen, err := n.seeNumber(n.load.stopping, key)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(n.load.stopping, n.between(10*time.Millisecond, numberPatience))
	defer cancel()
	if outcome, reason := n.awaitNumber(ctx, n.session, key, seen+1+n.rand.Int64N(60)); outcome == history.Unknown && !cut(ctx, outcome, reason) {
		n.leave()
	}
	_, _ = n.seeNumber(n.load.stopping, key)
}

func (c *client) awaitNumber(ctx context.Context, session *conclave.Session, key string, value int64) (history.Outcome, string) {
	r := c.begin(history.NumberAwaited)
	r.Key, r.Lease, r.Number = key, int64(session.ID()), &history.Number{Wanted: value}
	reached, err := session.WaitForCounter(ctx, key, value)
	r.Number.Before, r.Number.After = reached, reached
	outcome, reason := asked(err)
	if over := session.Context(); outcome == history.Unknown && over.Err() != nil {
		reason = whyLost(over)
	}
	c.settle(&r, outcome, reason, err)
	return outcome, reason
}

// gate has some clients wait through all faults for a value that only comes after them. It
// returns what opens the gate, and complains if somebody does not learn of it.
func (l *Load) gate() func(ctx context.Context, c *client) error {
	var waiting sync.WaitGroup
	for i := range gateWaiters {
		c, err := l.dial(history.Numbers, history.SDK, everyNode, "default", l.rng(history.Numbers, -3-i))
		if err != nil {
			continue // pool.open has dialed the same endpoints
		}
		waiting.Add(1)
		l.watchers.Go(func() {
			defer waiting.Done()
			c.waitAtGate()
		})
	}
	return func(ctx context.Context, c *client) error {
		if err := c.add(gateName, history.Number{Wanted: gateOpen}); err != nil {
			return err
		}
		passed := make(chan struct{})
		l.watchers.Go(func() {
			waiting.Wait()
			close(passed)
		})
		ctx, cancel := context.WithTimeout(ctx, freeing)
		defer cancel()
		select {
		case <-passed:
		case <-ctx.Done():
			c.complain("somebody still waits for %q %v after it was at its value", gateName, freeing)
		}
		return nil
	}
}

// waitAtGate waits in one session, or in the next one if that is lost.
func (c *client) waitAtGate() {
	for ctx := c.load.life; ctx.Err() == nil; pause.For(ctx, 100*time.Millisecond) {
		session, err := c.sdk.NewSession(ctx, conclave.WithTTL(freeTTL))
		if err != nil {
			continue
		}
		outcome, _ := c.awaitNumber(ctx, session, gateName, gateOpen)
		_ = session.Close(ctx)
		if outcome == history.OK {
			return
		}
	}
}
