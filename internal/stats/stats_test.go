package stats

import (
	"testing"
	"time"
)

func TestDurations(t *testing.T) {
	var d Durations
	for _, sample := range []time.Duration{0, firstBound, firstBound + 1, time.Millisecond, time.Millisecond + 1, time.Hour} {
		d.Observe(sample)
	}
	count, sum, buckets := d.Seconds()
	if count != 6 || int(sum) != 3600 || len(buckets) != bounds {
		t.Errorf("%d samples with a sum of %v in %d buckets", count, sum, len(buckets))
	}
	for bound, want := range map[float64]uint64{0.000125: 2, 0.00025: 3, 0.0005: 3, 0.001: 4, 0.002: 5, 8.192: 5} {
		if buckets[bound] != want {
			t.Errorf("%d samples up to %v s, want %d", buckets[bound], bound, want)
		}
	}
}

func TestQuantile(t *testing.T) {
	var d Durations
	d.Observe(time.Second)
	earlier := d.Counts()
	if _, ok := d.Counts().Quantile(earlier, 0.5); ok {
		t.Error("got a median without new samples")
	}
	for range 10 {
		d.Observe(1700 * time.Microsecond)
	}
	if got, _ := d.Counts().Quantile(earlier, 0.5); got != 1500*time.Microsecond {
		t.Errorf("got %v, want the middle of the bucket from 1 to 2 ms", got)
	}
}
