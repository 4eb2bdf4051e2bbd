package pipelining

import (
	"testing"
	"time"
)

const ms = time.Millisecond

func TestSize(t *testing.T) {
	for _, c := range []struct {
		name               string
		roundTrip, latency time.Duration
		least, most        int
	}{
		{"one node", 0, ms, 1, 1},
		{"loopback", ms / 10, ms, 1, 1},
		{"zones", 2 * ms, 3 * ms, 6, 12},
		{"zones, busy CPU", 2 * ms, 12 * ms, 1, 1},
		{"regions", 20 * ms, 21 * ms, 40, 100},
		{"regions, busy CPU", 20 * ms, 40 * ms, 3, 6},
		{"satellite", 600 * ms, 601 * ms, maxSize, maxSize},
	} {
		var w Window
		w.Observe(c.latency)
		if size := w.Size(c.roundTrip); size < c.least || size > c.most {
			t.Errorf("%s: size %d, want %d to %d", c.name, size, c.least, c.most)
		}
	}
}

func TestAdaptsToLoadButNotToOneStall(t *testing.T) {
	var w Window
	observe := func(n int, latency time.Duration) int {
		for range n {
			w.Observe(latency)
		}
		return w.Size(2 * ms)
	}
	observe(1, 3*ms)
	if size := observe(10, time.Second); size < 4 {
		t.Errorf("size %d after a stall of one window", size)
	}
	if size := observe(100, 15*ms); size != 1 {
		t.Errorf("size %d under sustained load", size)
	}
	if size := observe(30, 3*ms); size < 6 {
		t.Errorf("size %d after the load", size)
	}
}

// No request waits for a whole round trip, and those in flight are bounded if none ends.
func TestPace(t *testing.T) {
	var w Window
	w.Observe(24 * ms)
	const roundTrip = 20 * ms
	now, inFlight, atOnce := time.Unix(1, 0), 0, 0
	for {
		ok, wait := w.Admit(now, roundTrip, inFlight)
		if ok {
			inFlight++
			continue
		}
		if atOnce == 0 {
			atOnce = inFlight
		}
		if wait == 0 {
			break
		}
		if wait > 2*ms {
			t.Fatalf("request %d waits for %v", inFlight, wait)
		}
		now = now.Add(wait)
	}
	if want := w.Size(roundTrip) + burst; atOnce != burst+1 || inFlight != want {
		t.Errorf("%d requests at once and %d in all, want %d and %d", atOnce, inFlight, burst+1, want)
	}
	if ok, _ := w.Admit(now, 0, 0); !ok {
		t.Error("the only request was not admitted")
	}
	if ok, wait := w.Admit(now, 0, 1); ok || wait != 0 {
		t.Errorf("a second request without a network: %t, %v", ok, wait)
	}
}

func TestRoundTrip(t *testing.T) {
	var r RoundTrip
	now := time.Unix(1, 0)
	for i, step := range []struct{ after, sample, want time.Duration }{
		{0, 5 * ms, 5 * ms},
		{ms, 2 * ms, 2 * ms},
		{ms, 9 * ms, 2 * ms},
		{memory, 20 * ms, 2 * ms},
		{memory, 21 * ms, 20 * ms},
		{ms, ms, ms},
	} {
		now = now.Add(step.after)
		if r.Observe(now, step.sample); r.Estimate() != step.want {
			t.Errorf("step %d: %v, want %v", i, r.Estimate(), step.want)
		}
	}
}
