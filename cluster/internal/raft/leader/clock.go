package leader

import (
	"sync"
	"time"
)

// logClock is a leader's log clock (promise T1): the log's clock when the epoch was
// claimed, plus this node's monotonic time since then. It stands still while there is
// no leader or the process is stopped.
type logClock struct {
	mu   sync.Mutex
	base int64 // milliseconds
	// passed is the time counted from base until since, the last reading.
	passed time.Duration
	since  time.Time
	// ahead is the time that skip has added; skips holds a token after each call.
	ahead time.Duration
	skips chan struct{}
}

// maxClockStep is the most time that is counted between two readings. The leader reads
// its clock at least every maxClockLag. If it did not, its process was stopped, e.g. in
// a paused container, and no lease could be renewed.
const maxClockStep = 3 * time.Second

func newLogClock() *logClock {
	return &logClock{skips: make(chan struct{}, 1)}
}

// start starts the clock of an epoch at ms.
func (c *logClock) start(ms int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.base, c.passed, c.since, c.ahead = ms, 0, time.Now(), 0
}

// now returns the log clock in whole milliseconds that have passed.
func (c *logClock) now() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.countLocked()
	return c.base + (c.passed + c.ahead).Milliseconds()
}

// stamp returns the clock of an entry, rounded up: what an entry grants would else end up to a
// millisecond early (promise T3).
func (c *logClock) stamp() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.countLocked()
	return c.base + (c.passed + c.ahead + time.Millisecond - 1).Milliseconds()
}

func (c *logClock) countLocked() {
	now := time.Now()
	c.passed += min(now.Sub(c.since), maxClockStep)
	c.since = now
}

// timeUntil returns how long it takes until the log clock reaches ms.
func (c *logClock) timeUntil(ms int64) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.countLocked()
	return time.Duration(ms-c.base)*time.Millisecond - c.passed - c.ahead
}

// rewind sets the clock back to ms, which no entry of this epoch has passed.
func (c *logClock) rewind(ms int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.countLocked()
	c.passed = min(c.passed, time.Duration(ms-c.base)*time.Millisecond-c.ahead)
}

// skip moves the clock forward, for tests that would have to wait otherwise.
func (c *logClock) skip(d time.Duration) {
	c.mu.Lock()
	c.ahead += d
	c.mu.Unlock()
	select {
	case c.skips <- struct{}{}:
	default:
	}
}

// Time is the time of day that the nodes of a cluster share.
type Time interface {
	Now() time.Time
	// Known reports whether Now is based on a quorum of clocks, and Agreed whether they agree with it now.
	Known() bool
	Agreed() bool
}

// systemTime is the Time of a node without peers.
type systemTime struct{}

// Now implements Time.
func (systemTime) Now() time.Time { return time.Now() }

// Known implements Time.
func (systemTime) Known() bool { return true }

// Agreed implements Time.
func (systemTime) Agreed() bool { return true }
