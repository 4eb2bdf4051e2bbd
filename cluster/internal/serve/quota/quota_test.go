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

// Guarantee Q23: failures before the first result do not stop a backlog, and results do not raise their own limit.
func TestWatermark(t *testing.T) {
	var w watermark
	if !w.reached(0) {
		t.Error("the mark is not reached before the first measurement")
	}
	for i, step := range []struct {
		jobs, result int64
		want         bool
	}{{880, 0, true}, {900, 1, true}, {899, 0, false}, {890, 9, false}, {890, 10, true}, {920, 0, true}, {910, 0, true}, {899, 0, false}} {
		if w.settle(step.jobs, w.admitted()); w.reached(step.result) != step.want {
			t.Errorf("step %d: reached is not %v", i, step.want)
		}
	}
	before := w.admitted()
	w.reached(10)
	if w.settle(890, before); !w.reached(0) {
		t.Error("a result that arrived during a reclaim does not count")
	}
}
