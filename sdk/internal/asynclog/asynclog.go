// Package asynclog decouples callers from a logger that may block. No method of the
// application's handler runs on a caller's goroutine.
package asynclog

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// maxPending is how many records may wait for a blocked logger. Further ones are dropped and
// counted. Debug records, which the logger may not want, get only half of the space.
const maxPending = 1024

// Queue writes records in order. It has a goroutine only while records are pending. The zero
// value is ready to use.
type Queue struct {
	mu      sync.Mutex // protects the fields below
	pending []entry
	dropped int
	idle    chan struct{} // closed when the goroutine ends; nil if there is none
}

type entry struct {
	to     func() slog.Handler
	record slog.Record
}

// Logger returns a logger that writes to another one through the queue.
func (q *Queue) Logger(to *slog.Logger) *slog.Logger {
	if to.Handler() == slog.DiscardHandler {
		return to
	}
	return slog.New(handler{to.Handler, q})
}

// Flush waits until the pending records are written, or the timeout expires.
func (q *Queue) Flush(timeout time.Duration) {
	q.mu.Lock()
	idle := q.idle
	q.mu.Unlock()
	if idle == nil {
		return
	}
	select {
	case <-idle:
	case <-time.After(timeout):
	}
}

func (q *Queue) add(e entry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if e.record.Level < slog.LevelInfo && len(q.pending) >= maxPending/2 {
		return
	}
	if len(q.pending) == maxPending {
		q.dropped++
		return
	}
	q.pending = append(q.pending, e)
	if q.idle == nil {
		q.idle = make(chan struct{})
		go q.write()
	}
}

func (q *Queue) write() {
	for batch := q.take(); len(batch) > 0; batch = q.take() {
		for _, e := range batch {
			if ctx, to := context.Background(), e.to(); to.Enabled(ctx, e.record.Level) {
				_ = to.Handle(ctx, e.record) // slog.Logger ignores the error, too
			}
		}
	}
}

// take returns the pending records. If there are none, the goroutine must end.
func (q *Queue) take() []entry {
	q.mu.Lock()
	defer q.mu.Unlock()
	batch := q.pending
	if len(batch) == 0 {
		close(q.idle)
		q.idle = nil
	} else if q.dropped > 0 {
		batch[len(batch)-1].record.Add("dropped_records", q.dropped)
	}
	q.pending, q.dropped = nil, 0
	return batch
}

type handler struct {
	to    func() slog.Handler // called only by the queue's goroutine
	queue *Queue
}

// Enabled leaves the decision to the queue's goroutine, because a handler may take a lock for it.
func (handler) Enabled(context.Context, slog.Level) bool { return true }

func (h handler) Handle(_ context.Context, r slog.Record) error {
	h.queue.add(entry{h.to, r.Clone()})
	return nil
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{sync.OnceValue(func() slog.Handler { return h.to().WithAttrs(attrs) }), h.queue}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{sync.OnceValue(func() slog.Handler { return h.to().WithGroup(name) }), h.queue}
}
