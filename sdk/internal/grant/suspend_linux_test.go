package grant

import (
	"context"
	"testing"
	"time"
)

// While the clock does not jump, nothing wakes the watch, and it ends with its context.
func TestClockStepsAreAwaited(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 4*suspendTick)
	defer cancel()
	began, calls := time.Now(), 0
	onClockSteps(ctx, func() { calls++ })
	if ctx.Err() == nil || calls != 1 {
		t.Errorf("it returned after %v and %d calls", time.Since(began), calls)
	}
}
