package workload

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// lagEvery is how often the scheduling delay is measured.
	lagEvery = 20 * time.Millisecond
	// normalLag is the delay of a machine that is busy but keeps up.
	normalLag = 2 * time.Millisecond
	// maxLag limits the effect of one measurement.
	maxLag = 100 * time.Millisecond
	// lagFactor turns the delay beyond normalLag into the longest pause between two steps.
	lagFactor = 60
)

// throttle slows the clients down while the machine lacks CPU time. Clients and nodes share the
// machine: without it, timeouts cause reconnects and logins, these cause more timeouts, and a run
// completes few operations. It measures this process alone, so it does not react to slow nodes.
type throttle struct {
	lag atomic.Int64 // moving average of how late timers fire
}

// measure runs until ctx is done.
func (t *throttle) measure(ctx context.Context) {
	for began := time.Now(); pause.For(ctx, lagEvery); began = time.Now() {
		late := min(time.Since(began)-lagEvery, maxLag)
		t.lag.Add((int64(late) - t.lag.Load()) / 16)
	}
}

// pause returns a fraction of the longest pause that is currently due.
func (t *throttle) pause(fraction float64) time.Duration {
	return time.Duration(fraction * lagFactor * float64(max(0, time.Duration(t.lag.Load())-normalLag)))
}
