package quota

import (
	"testing"
	"time"
)

func TestBucket(t *testing.T) {
	var b bucket
	now := time.Now()
	takes := func(rate int64, want int, wantWait time.Duration) {
		t.Helper()
		for n := 0; ; n++ {
			if wait := b.take(rate, now); wait > 0 {
				if n != want || wait != wantWait {
					t.Fatalf("%d tokens and then a wait of %v, want %d and %v", n, wait, want, wantWait)
				}
				return
			}
		}
	}
	takes(8, 8, 125*time.Millisecond)
	now = now.Add(250 * time.Millisecond)
	takes(8, 2, 125*time.Millisecond)
	b.refund()
	takes(8, 1, 125*time.Millisecond)
	now = now.Add(time.Hour) // the burst is one second's worth
	takes(8, 8, 125*time.Millisecond)
	now = now.Add(time.Second) // a lower rate starts without debt
	takes(1, 1, time.Second)
}

func TestSizeIsExceededAfterTheGrace(t *testing.T) {
	var s size
	began := time.Now()
	for i, step := range []struct {
		after       time.Duration
		used, limit int64
		want        bool
	}{
		{0, 11, 10, false}, {sizeGrace, 10, 10, false}, {2 * sizeGrace, 11, 10, false},
		{3 * sizeGrace, 11, 10, true}, {3 * sizeGrace, 11, 0, false},
	} {
		if s.observe(step.used, step.limit, began.Add(step.after)); s.exceeded.Load() != step.want {
			t.Errorf("step %d: exceeded is not %v", i, step.want)
		}
	}
}

// Guarantee Q23: keys that grow beside a backlog do not stop it, and results do not raise their own limit.
func TestWatermark(t *testing.T) {
	var w watermark
	for i, step := range []struct {
		settled      int64
		keysRejected bool
		size, result int64
		want         bool
	}{
		{950, false, 950, 0, true}, {970, false, 970, 1, true}, {965, false, 965, 1, false}, {980, false, 975, 0, true},
		{1010, true, 1005, 1, false}, {1030, true, 1020, 0, true},
	} {
		if w.settle(step.settled, step.keysRejected); w.reached(step.size, step.result) != step.want {
			t.Errorf("step %d: reached is not %v", i, step.want)
		}
	}
}
