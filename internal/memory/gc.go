package memory

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	// minHeadroom is the least that the heap grows between two collections.
	minHeadroom = 4 * mib
	// gcInterval is the time between collections that is worth more headroom.
	gcInterval = 500 * time.Millisecond
	// Up to tailHeadroom, so is tailInterval: at a low load, collections decide the slowest percent of the calls.
	tailHeadroom, tailInterval = 24 * mib, 5 * time.Second
)

// pacing starts the only pacer of the process.
var pacing sync.Once

// TuneGC sets Go's memory limit and, unless GOGC is set, the headroom between collections. It
// affects the whole process, so only a program that does nothing else calls it.
func (b Budget) TuneGC() {
	if b.Runtime > 0 {
		debug.SetMemoryLimit(min(b.Runtime, runtimeLimit))
	}
	if os.Getenv("GOGC") == "" {
		pacing.Do(func() { pace(pacer{most: uint64(b.GCHeadroom), at: time.Now()}) })
	}
}

// pacer sizes the headroom by what a collection costs and how often it runs. Go's default doubles
// the live heap, which is wrong in both directions here. Most of a busy node's heap is buffers
// without pointers, which cost nothing to mark. And a small node under load would collect ten
// times a second, which takes a fifth of its CPU time.
type pacer struct {
	// most limits the headroom that the allocation rate earns.
	most uint64
	// at is the time of the previous collection, and allocated the total until then.
	at        time.Time
	allocated uint64
}

// heapStats describes the heap after a collection.
type heapStats struct {
	// base is what GOGC is a percentage of, and scanned the part that has pointers.
	base, scanned uint64
	allocated     uint64
}

// pace sets GOGC for the current heap, and runs again after the next collection.
func pace(p pacer) {
	debug.SetGCPercent(p.percent(readHeap(), time.Now()))
	next := new([2]*int) // not tiny, so that nothing else keeps it
	runtime.AddCleanup(next, pace, p)
}

// percent records a collection, and returns GOGC for the next one.
func (p *pacer) percent(heap heapStats, now time.Time) int {
	elapsed := max(now.Sub(p.at), time.Millisecond)
	// A short burst, as at startup, predicts little. So the headroom at most doubles each time.
	allocatedIn := func(interval time.Duration) uint64 {
		return min(uint64(float64(heap.allocated-p.allocated)*min(2, float64(interval)/float64(elapsed))), p.most)
	}
	headroom := max(allocatedIn(gcInterval), min(allocatedIn(tailInterval), tailHeadroom), heap.scanned, minHeadroom)
	p.at, p.allocated = now, heap.allocated
	// The runtime also scales its minimum heap of 4 MiB by the percentage.
	return int(max(headroom*100/max(heap.base, 4*mib), 1))
}

func readHeap() heapStats {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"},
		{Name: "/gc/scan/total:bytes"}, {Name: "/gc/heap/allocs:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) uint64 { return samples[i].Value.Uint64() }
	return heapStats{base: value(0) + value(1) + value(2), scanned: value(3), allocated: value(4)}
}
