//go:build linux && amd64

package world

import (
	"math"
	"math/rand/v2"
	"runtime"
	"strings"
	"time"
)

// Computation takes no time, so no message or fsync would ever complete between two statements of one
// goroutine. Stalls open such windows. They are drawn by call stack instead of by call, so that rare paths
// get as many as frequent ones.

const (
	// One in stallShare call stacks is selected for each stallPeriod.
	stallShare  = 16
	stallPeriod = time.Second
	// stallPause is the least time between two stalls of one call stack.
	stallPause = 25 * time.Millisecond
	product    = "github.com/conclavehq/conclave/"
)

// stalls deschedules the goroutines of one process.
type stalls struct {
	mean time.Duration
	// salt selects the call stacks until the time until.
	salt  uint64
	until time.Duration
	// next has the earliest time for each call stack that was ever selected.
	next map[uint64]time.Duration
}

// locking is called before a goroutine locks a mutex. site identifies its call stack.
func (w *World) locking(site uint64) {
	s := &w.processes[sched.Self()].stalls
	if s.mean == 0 {
		return
	}
	now := Now()
	if now >= s.until {
		s.salt, s.until = rand.Uint64()|1, now+stallPeriod
	}
	if site*s.salt > math.MaxUint64/stallShare {
		return
	}
	if s.next == nil {
		s.next = make(map[uint64]time.Duration)
	}
	if next, known := s.next[site]; !known && !lockedByProduct() {
		s.next[site] = never
	} else if now >= next {
		s.next[site] = now + stallPause
		time.Sleep(around(s.mean))
	}
}

// lockedByProduct reports whether the product calls Lock. A library may hold a mutex that all processes share.
func lockedByProduct() bool {
	var callers [8]uintptr
	for frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers[:])]); ; {
		if frame, _ := frames.Next(); !strings.HasPrefix(frame.Function, "sync.") {
			return strings.HasPrefix(frame.Function, product) && !strings.HasPrefix(frame.Function, product+"test/")
		}
	}
}
