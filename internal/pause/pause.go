// Package pause waits between attempts, unless there is no reason to go on.
package pause

import (
	"context"
	"time"
)

// For waits for d. It returns false if ctx is done first.
func For(ctx context.Context, d time.Duration) bool { return Unless(ctx, nil, d) }

// Unless waits for d. It returns false if stop is closed or ctx is done first.
func Unless(ctx context.Context, stop <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return ctx.Err() == nil
	case <-stop:
	case <-ctx.Done():
	}
	return false
}

// throttleStep is the shortest pause of a Throttle.
const throttleStep = 20 * time.Millisecond

// Throttle limits the rate of background work. The zero value is no limit. It is not safe for concurrent use.
type Throttle struct {
	BytesPerSecond int64
	// Lifted removes the limit when it is closed.
	Lifted <-chan struct{}
	owed   time.Duration
}

// Add counts work, and pauses if enough has accumulated. It returns the error of ctx.
func (t *Throttle) Add(ctx context.Context, bytes int) error {
	if t.BytesPerSecond > 0 {
		t.owed += time.Duration(bytes) * time.Second / time.Duration(t.BytesPerSecond)
	}
	if t.owed >= throttleStep {
		Unless(ctx, t.Lifted, t.owed)
		t.owed = 0
	}
	return ctx.Err()
}
