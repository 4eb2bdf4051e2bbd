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

// Guarantee Q23. The allowance is 25, and each step is a result and the size that was measured before it.
func TestWatermark(t *testing.T) {
	type step struct {
		result, measured int64
		reached          bool
	}
	for name, steps := range map[string][]step{
		"results that are larger than their jobs": {{20, 950, false}, {20, 950, true}, {0, 985, true}, {0, 980, false}, {5, 980, true}, {0, 995, true}, {0, 985, true}},
		"results that are smaller":                {{20, 1200, false}, {20, 1150, false}, {20, 1100, false}, {90, 1100, true}, {0, 1000, false}},
		"keys that grow beside them":              {{5, 950, false}, {5, 980, false}, {5, 1010, false}, {20, 980, false}, {5, 990, false}},
		"a new leader":                            {{0, 975, true}, {0, 970, false}},
	} {
		var w Watermark
		for range 2 {
			for i, s := range steps {
				if w.Reached(s.result, s.measured, Allowance(1000)) != s.reached {
					t.Errorf("%s, step %d: reached is not %v", name, i, s.reached)
				}
			}
			w.Clear()
		}
	}
}
