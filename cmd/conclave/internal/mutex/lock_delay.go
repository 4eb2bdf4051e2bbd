package mutex

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

// reportLag is how much of a reported lock-delay may have passed already: an idle cluster advances its
// log clock once a second. The rest is a margin for signal delivery.
const reportLag = time.Second + 250*time.Millisecond

// delayLeft returns how long the lock-delays of the broken holds keep other clients out at least.
func delayLeft(ctx context.Context, a *cli.App, holds conclave.Holds) (time.Duration, error) {
	c, err := a.Dial(ctx)
	if err != nil {
		return 0, err
	}
	left := cli.MaxLockDelay
	for _, hold := range holds {
		if hold.Held() {
			continue
		}
		m, err := c.GetMutex(ctx, hold.Name())
		if err != nil {
			return 0, err
		}
		left = min(left, delayOf(m, hold.Ref()))
	}
	return left*99/100 - reportLag, nil // clock rates may differ by 1 %
}

// delayOf returns the reported lock-delay of a broken hold, or 0 if the mutex has none for that hold.
func delayOf(m *conclave.MutexInfo, hold conclave.HoldRef) time.Duration {
	for _, share := range m.Sharers {
		if share.Slot == hold.Slot { // a delayed slot has no token
			return share.DelayedFor
		}
	}
	if m.LastBreak != nil && m.LastBreak.Token == hold.Token {
		return m.DelayedFor
	}
	return 0
}
