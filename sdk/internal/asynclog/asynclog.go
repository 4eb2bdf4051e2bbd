// Package asynclog decouples callers from a logger that may block. The SDK logs through it
// wherever a delay would hold up a renewal or the end of a hold.
package asynclog

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// maxPending is how many records may wait for a blocked logger. Further ones are dropped and
// counted.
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
	to     slog.Handler
	record slog.Record
}

// Logger returns a logger that writes to another one through the queue.
func (q *Queue) Logger(to *slog.Logger) *slog.Logger { return slog.New(handler{to.Handler(), q}) }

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
			_ = e.to.Handle(context.Background(), e.record) // slog.Logger ignores the error, too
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
	slog.Handler
	queue *Queue
}

func (h handler) Handle(_ context.Context, r slog.Record) error {
	h.queue.add(entry{h.Handler, r.Clone()})
	return nil
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.queue}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.queue}
}
