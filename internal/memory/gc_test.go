package memory

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"
)

func TestHeadroom(t *testing.T) {
	for _, c := range []struct {
		name                     string
		base, scanned, perSecond uint64
		want                     int
	}{
		{"empty heap", 0, 0, 0, 100},
		{"quiet node", 16 * mib, 2 * mib, mib, 25},
		{"headroom follows the allocation rate", 16 * mib, 2 * mib, 2 * mib, 50},
		{"low load", 16 * mib, 2 * mib, 16 * mib, 150},
		{"busy node", 16 * mib, 2 * mib, 900 * mib, 200},
		{"buffers earn no headroom", 320 * mib, 8 * mib, 900 * mib, 10},
		{"state does", 1000 * mib, 600 * mib, mib, 60},
		{"never zero", 8000 * mib, mib, 0, 1},
	} {
		p := pacer{most: 32 * mib, at: time.Unix(0, 0), allocated: mib}
		heap := heapStats{base: c.base, scanned: c.scanned, allocated: mib + 2*c.perSecond}
		if got := p.percent(heap, time.Unix(2, 0)); got != c.want {
			t.Errorf("%s: %d%%, want %d%%", c.name, got, c.want)
		}
	}
}

func TestBurstOnlyDoublesTheHeadroom(t *testing.T) {
	p := pacer{most: 32 * mib, at: time.Unix(0, 0)}
	if got := p.percent(heapStats{base: 8 * mib, allocated: 4 * mib}, p.at.Add(10*time.Millisecond)); got != 100 {
		t.Errorf("got %d%%, want 100%%", got)
	}
}

// GOGC is adapted after each collection.
func TestTuneGC(t *testing.T) {
	t.Setenv("GOGC", "")
	defer debug.SetMemoryLimit(runtimeLimit)
	budget := Divide(Limit{Bytes: 1024 * mib})
	budget.GCHeadroom = 8 * mib
	budget.TuneGC()
	if got, want := debug.SetMemoryLimit(-1), min(budget.Runtime, runtimeLimit); got != want {
		t.Errorf("Go's memory limit is %d, want %d", got, want)
	}
	buffer := make([]byte, 128*mib)
	percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	deadline := time.Now().Add(time.Minute)
	for metrics.Read(percent); percent[0].Value.Uint64() > 10; metrics.Read(percent) {
		if time.Now().After(deadline) {
			t.Fatalf("GOGC is %d with a heap of buffers", percent[0].Value.Uint64())
		}
		runtime.GC()
	}
	runtime.KeepAlive(buffer)
}
