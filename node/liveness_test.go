package node

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
)

func TestOnlyALongHangFailsLiveness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l liveness
		var fitness testkit.Fitness
		var hangs atomic.Bool
		go l.run(t.Context(), fitness.Condition, func(ctx context.Context) error {
			for hangs.Load() && pause.For(ctx, time.Second) {
			}
			return ctx.Err()
		})
		expect := func(what string, after time.Duration, alive bool) {
			if <-time.After(after); (l.err() == nil) != alive {
				t.Errorf("%s: %v", what, l.err())
			}
		}
		fitness.Set(condition.Stale)
		expect("a partition", time.Hour, true)
		hangs.Store(true)
		expect("a short hang", hangTimeout-time.Second, true)
		expect("a long hang", 3*time.Second, false)
		expect("a longer hang", time.Hour, false)
		hangs.Store(false)
		expect("after the hang", 3*time.Second, true)
	})
}
