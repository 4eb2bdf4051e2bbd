package inspect

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func TestCacheLimitsTheTimeOfScans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const duration, cost = time.Hour, 50 * time.Millisecond
		c := NewCache[int]()
		var scans, cheap atomic.Int64
		var viewers sync.WaitGroup
		for viewer := range 21 { // two for each of ten results, and one for a cheap result
			viewers.Go(func() {
				for began := time.Now(); time.Since(began) < duration; <-time.After(time.Second) {
					_, _ = c.Get(t.Context(), viewer/2, true, func() (proto.Message, error) {
						if viewer == 20 {
							cheap.Add(1)
						} else {
							scans.Add(1)
							<-time.After(cost)
						}
						return wrapperspb.Bool(true), nil
					})
				}
			})
		}
		viewers.Wait()
		if share := float64(scans.Load()) * cost.Seconds() / duration.Seconds(); share < 0.005 || share > 0.01 {
			t.Errorf("scans took %.2f%% of the time", 100*share)
		}
		if cheap.Load() < 3500 {
			t.Errorf("the cheap result was refreshed only %d times", cheap.Load())
		}
	})
}

func TestOtherResultsExtendTheAgeOnlyToALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cost = time.Millisecond
		c, scanned := NewCache[int](), time.Now()
		for range 100 {
			for key := range 200 {
				_, _ = c.Get(t.Context(), key, true, func() (proto.Message, error) {
					if key == 0 {
						<-time.After(cost)
						scanned = time.Now()
					}
					return wrapperspb.Bool(true), nil
				})
			}
			if age := time.Since(scanned); age > maxShareFactor*restFactor*cost {
				t.Fatalf("the result is %v old", age)
			}
			<-time.After(100 * time.Millisecond)
		}
	})
}

func TestFreshResultReplacesTheStaleOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, scans := NewCache[int](), int32(0)
		for i, step := range []struct {
			stale bool
			want  int32
		}{{true, 1}, {true, 2}, {true, 2}, {false, 3}, {true, 3}} {
			got, _ := c.Get(t.Context(), 0, step.stale, func() (proto.Message, error) {
				<-time.After(time.Second)
				scans++
				return wrapperspb.Int32(scans), nil
			})
			if got := got.(*wrapperspb.Int32Value).GetValue(); got != step.want {
				t.Errorf("step %d: got scan %d, want %d", i, got, step.want)
			}
		}
	})
}

func TestCacheKeepsNoErrorAndIsBounded(t *testing.T) {
	c, failure := NewCache[int](), errors.New("failure")
	if _, err := c.Get(t.Context(), 0, true, func() (proto.Message, error) { return (*wrapperspb.StringValue)(nil), failure }); !errors.Is(err, failure) {
		t.Fatal(err)
	}
	for key := range 1000 {
		large := wrapperspb.String(strings.Repeat("x", key*1000))
		if got, err := c.Get(t.Context(), key, true, func() (proto.Message, error) { return large, nil }); err != nil || got != large {
			t.Fatalf("key %d: %v", key, err)
		}
		bytes := 0
		for _, e := range c.entries {
			bytes += e.bytes
		}
		if len(c.entries) > maxCached || bytes > maxCachedBytes {
			t.Fatalf("%d entries of %d bytes", len(c.entries), bytes)
		}
	}
}
