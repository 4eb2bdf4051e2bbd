package raftdb

import (
	"slices"
	"sync"
	"time"
)

const (
	// probeAfter is how long the last writes describe a disk that is idle.
	probeAfter = 500 * time.Millisecond
	// prober is the worker ID of a probe. Dragonboat's begin at 1.
	prober = 0
)

// Timing measures how long writes to the log take. The zero value is ready. It is safe for concurrent use.
type Timing struct {
	mu sync.Mutex
	// open has when each unfinished write began, by worker.
	open  map[uint64]time.Time
	last  [3]time.Duration
	ended time.Time
}

// WriteTime returns the median duration of the last writes, or the age of an unfinished one if that is higher.
func (t *Timing) WriteTime() (took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := t.last
	slices.Sort(last[:])
	took = last[len(last)/2]
	for _, began := range t.open {
		took = max(took, time.Since(began))
	}
	return took
}

// Probe times write in place of a write to the log, if the log is idle. Otherwise it does nothing.
func (t *Timing) Probe(write func()) {
	t.mu.Lock()
	idle := len(t.open) == 0 && time.Since(t.ended) >= probeAfter
	t.mu.Unlock()
	if idle {
		t.begin(prober)
		defer t.end(prober)
		write()
	}
}

func (t *Timing) begin(worker uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		t.open = make(map[uint64]time.Time)
	}
	t.open[worker] = time.Now()
}

func (t *Timing) end(worker uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = time.Now()
	copy(t.last[1:], t.last[:])
	t.last[0] = t.ended.Sub(t.open[worker])
	delete(t.open, worker)
}
