package feed

import (
	"context"
	"errors"
)

// Poll returns what is available without waiting: the next part of the history that the
// watcher still needs, or pending changes. The batch has the watcher's revision even
// without events. more reports whether the watcher has not caught up, so that the next
// Poll may also return changes. Otherwise WatchRequest.Ready is called when it may. An
// error ends the watch.
//
// Poll is for serving many watchers with one goroutine. Do not use both Next and Poll
// with the same watcher.
func (w *Watcher) Poll() (batch WatchBatch, more bool, err error) {
	if !w.following {
		events, err := w.step(context.Background())
		return w.batch(events), true, err
	}
	pending, ok, err := w.sub.Poll()
	switch {
	case errors.Is(err, ErrLagging) || errors.Is(err, ErrReset):
		w.following = false
		w.advance(pending.Revision)
		return WatchBatch{Revision: w.seen}, true, nil
	case err != nil:
		return WatchBatch{}, false, err
	case !ok:
		w.advance(pending.Revision)
		return WatchBatch{Revision: w.seen}, false, nil
	}
	events := w.fresh(pending)
	w.advance(pending.Revision)
	return WatchBatch{Events: w.wanted(events), Revision: w.seen}, false, nil
}

// Following reports whether the watcher has caught up with this replica.
func (w *Watcher) Following() bool { return w.following }

// Began returns the revision of the namespace when the watch began. A watch without a
// start revision delivers later changes.
func (w *Watcher) Began() int64 { return w.began }

// Seen returns the revision up to which everything is delivered. If the start revision
// is in the future, Seen is below the revision before it.
func (w *Watcher) Seen() int64 { return w.seen }

// Wanted returns the first requested revision that is not delivered.
func (w *Watcher) Wanted() int64 { return w.next }
