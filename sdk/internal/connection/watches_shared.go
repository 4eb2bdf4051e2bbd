package connection

import (
	"context"
	"sync"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// doneEvery is how many bytes of updates a watch processes before it tells the node.
// The node stops sending at 1 MiB that it does not know to be processed.
const doneEvery = 128 << 10

// shared is a message to one watch or several.
type shared[Update any] struct {
	update *Update
	cost   uint64
}

// sharedWatch is one watch of a shared stream. The stream's goroutine adds updates
// and never waits, because the node sends no more than a watch's window allows.
type sharedWatch[Update any] struct {
	pipe *Watches[Update]
	id   uint64
	wake chan struct{} // holds a token when there may be updates

	mu    sync.Mutex // protects the fields below
	queue []*shared[Update]
	err   error // returned after the queue is empty

	// Used only by the goroutine that watches:
	taken  []*shared[Update]
	at     int
	owed   uint64 // the cost of the update that next last returned
	spent  uint64 // the cost of processed updates that the node has not been told
	closed sync.Once
}

// put adds an update, or the error that ends the watch.
func (w *sharedWatch[Update]) put(update *shared[Update], err error) {
	w.mu.Lock()
	if w.err == nil {
		if update != nil {
			w.queue = append(w.queue, update)
		}
		w.err = err
	}
	w.mu.Unlock()
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// next waits for an update. The caller has then processed what next returned before.
func (w *sharedWatch[Update]) next(ctx context.Context) (*Update, error) {
	if w.spent, w.owed = w.spent+w.owed, 0; w.spent >= doneEvery {
		w.pipe.send(&conclavev1.WatchCall{WatchId: w.id, Done: w.spent})
		w.spent = 0
	}
	for w.at == len(w.taken) {
		if err := w.refill(); err != nil {
			return nil, err
		}
		if len(w.taken) > 0 {
			break
		}
		select {
		case <-w.wake:
		case <-ctx.Done():
			return nil, ended(ctx)
		}
	}
	update := w.taken[w.at]
	w.taken[w.at] = nil
	w.at++
	w.owed = update.cost
	return update.update, ctx.Err()
}

// refill takes the updates that were put.
func (w *sharedWatch[Update]) refill() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.at = 0
	w.taken, w.queue = w.queue, w.taken[:0]
	if len(w.taken) == 0 {
		return w.err
	}
	return nil
}

// close ends the watch.
func (w *sharedWatch[Update]) close() { w.closed.Do(func() { w.pipe.cancel(w.id) }) }
