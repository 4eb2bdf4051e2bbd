package leader

import (
	"testing"
	"time"
	"unsafe"
)

// Time during which a process is stopped does not count, because no lease could be
// renewed. Promise T1
func TestClockDoesNotCountAStop(t *testing.T) {
	c := newLogClock()
	c.start(1000)
	c.since = c.since.Add(-time.Hour)
	if now := c.now(); now < 1000 || now > 1000+2*maxClockStep.Milliseconds() {
		t.Errorf("an hour's stop moved the clock from 1000 to %d", now)
	}
	before := c.now()
	c.since = c.since.Add(-time.Second)
	if passed := c.now() - before; passed < 1000 {
		t.Errorf("a second counted as %d ms", passed)
	}
	if left := c.timeUntil(before + 5000); left > 4*time.Second {
		t.Errorf("%v left of 5 s, of which one has passed", left)
	}
	c.skip(time.Hour)
	if passed := c.now() - before; passed < time.Hour.Milliseconds() {
		t.Errorf("a skipped hour counted as %d ms", passed)
	}
}

// etcd #12291: leases ended when the wall clock was set. The log clock cannot be set:
// if the wall clock jumps by an hour between two readings, the log clock still advances
// by the time that has passed.
func TestRegressionEtcd12291WallClockJumps(t *testing.T) {
	for _, jump := range []time.Duration{time.Hour, -time.Hour} {
		c := newLogClock()
		c.start(1000)
		c.since = setWall(c.since, -jump)
		if left := c.timeUntil(2000); left > 2*time.Second || left < 0 {
			t.Errorf("after a jump of %v, %v are left of 1 s", jump, left)
		}
	}
}

// setWall returns t with its wall clock moved by d and its monotonic reading unchanged.
// Package time keeps the wall clock's seconds above the low 30 bits of its first word.
func setWall(t time.Time, d time.Duration) time.Time {
	*(*uint64)(unsafe.Pointer(&t)) += uint64(d/time.Second) << 30
	return t
}
