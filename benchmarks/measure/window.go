package measure

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

type phase = int32

const (
	warming phase = iota
	measuring
	over
)

// Window is the time in which something is measured, and what happened in it.
type Window struct {
	// Warmup and Duration are how long its phases are.
	Warmup, Duration time.Duration
	// Opened and Closed are called when measuring begins and ends; nil: nothing.
	Opened, Closed func()

	phase atomic.Int32
	done  chan struct{}

	mu        sync.Mutex // protects what follows
	recorders []*Recorder
	failures  int64
	first     error
	took      time.Duration
}

// Start begins the warm-up. It returns at once.
func (w *Window) Start(ctx context.Context) {
	w.done = make(chan struct{})
	go func() {
		defer close(w.done)
		defer w.phase.Store(over)
		if !pause.For(ctx, w.Warmup) {
			return
		}
		notify(w.Opened)
		began := time.Now()
		w.phase.Store(measuring)
		pause.For(ctx, w.Duration)
		w.phase.Store(over)
		took := time.Since(began)
		notify(w.Closed)
		w.mu.Lock()
		w.took = took
		w.mu.Unlock()
	}()
}

// Over says that workers shall stop.
func (w *Window) Over() bool { return w.phase.Load() == over }

// Measuring says that what happens now counts.
func (w *Window) Measuring() bool { return w.phase.Load() == measuring }

// Done is closed when the window is over.
func (w *Window) Done() <-chan struct{} { return w.done }

// Fail counts an error, in whatever phase. The end of the window's own context
// is no error of the system.
func (w *Window) Fail(err error) {
	if err == nil || w.Over() && errors.Is(err, context.Canceled) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failures++
	if w.first == nil {
		w.first = err
	}
}

// Recorder adds a place to record in, for one goroutine.
func (w *Window) Recorder() *Recorder {
	rec := &Recorder{window: w}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.recorders = append(w.recorders, rec)
	return rec
}

// Recorder is one goroutine's record.
type Recorder struct {
	window *Window
	count  int64
	took   []time.Duration
}

// Done records that an operation has just ended, and how long it took.
func (rec *Recorder) Done(took time.Duration) {
	if rec.window.Measuring() {
		rec.count++
		rec.took = append(rec.took, took)
	}
}

// Count records that n things happened whose duration is of no interest.
func (rec *Recorder) Count(n int64) {
	if rec.window.Measuring() {
		rec.count += n
	}
}

func notify(f func()) {
	if f != nil {
		f()
	}
}
