package feed

import (
	"context"
	"errors"
	"fmt"
	"math"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// ErrNamespaceDropped ends the watches of a namespace that was deleted.
var ErrNamespaceDropped = errors.New("feed: the namespace was deleted")

// CompactedError means that changes that a watcher still needs are compacted. The
// client reads the keys and watches from there.
type CompactedError struct {
	// Revision is the first revision from which a watch can start.
	Revision int64
}

func (e *CompactedError) Error() string {
	return fmt.Sprintf("changes before revision %d are compacted", e.Revision)
}

// WatchRequest selects the keys and changes of a watch.
type WatchRequest struct {
	Namespace uint32
	// Key and RangeEnd are as in KV.
	Key, RangeEnd []byte
	// StartRevision is the first revision to deliver; 0 means the next one.
	StartRevision int64
	// PrevKV adds the previous versions, if they are not compacted.
	PrevKV bool
	// NoPut and NoDelete omit changes of a type.
	NoPut, NoDelete bool

	// Ready, if set, is called whenever Poll may return changes; Next must not be used
	// then. It must not block or call the feed, because a commit waits for it.
	Ready func()
	// Admit, if set, is asked before changes are delivered. Its error ends the watch.
	Admit func() error
}

// WatchBatch is the changes of one or more whole revisions, in order.
type WatchBatch struct {
	// Events are shared and must not be changed.
	Events []*queryv1.KVEvent
	// Revision is the revision up to which the watcher has everything.
	Revision int64
	// Partial reports whether Events are only a part of the revision after Revision. See
	// Watcher.AcceptParts.
	Partial bool
}

// History reads committed changes from disk.
type History interface {
	// Head returns a namespace's revision, or ErrNamespaceDropped.
	Head(namespace uint32) (int64, error)
	// Changes returns the next changes from the revision from on, in whole revisions,
	// as many as are sensible at once. It may return a CompactedError or
	// ErrNamespaceDropped.
	Changes(req WatchRequest, from int64) (Changes, error)
}

// Changes is a part of the history.
type Changes struct {
	Events []*queryv1.KVEvent
	// Through is the last revision that the part covers and Head the
	// namespace's revision when it was read.
	Through, Head int64
	// Rest is set if Events are a part of the revision after Through. It is the number of the
	// first change of that revision that was not read.
	Rest uint32
}

// Watcher delivers the changes of keys in order, each once, without gaps,
// revisions whole (promise D4). It reads history from disk until it has caught
// up, and follows the feed from there; when it is too slow for the feed, or the
// replica's state was replaced, it goes back to the disk.
//
//	           caught up
//	reading ──────────────▶ following
//	   ▲                        │
//	   └────────────────────────┘
//	     ErrLagging, ErrReset
//
// The subscription is older than any view of the disk that the watcher takes,
// so whatever is too new for the view is pending on the subscription; what is
// in both is dropped by its revision. One goroutine uses a Watcher.
type Watcher struct {
	request WatchRequest
	history History
	sub     *Subscription

	// next is the first revision to deliver, seen the last one that is
	// delivered whole. next is beyond seen + 1 when it lies in the future.
	next, seen int64
	began      int64
	following  bool
	// stash was taken from the subscription by Progress.
	stash *Batch
	// parts is set by AcceptParts, and rest is Changes.Rest of the last read.
	parts PartHistory
	rest  uint32
}

// Watch begins a watch.
func (f *Feed) Watch(history History, req WatchRequest) (*Watcher, error) {
	w := &Watcher{request: req, history: history}
	w.sub = f.subscribe(&Subscription{
		filter: KV(req.Namespace, req.Key, req.RangeEnd), ready: req.Ready, admit: req.Admit,
	})
	head, err := history.Head(req.Namespace)
	if err != nil {
		w.sub.Close()
		return nil, err
	}
	w.next = req.StartRevision
	if w.next <= 0 {
		w.next = head + 1
	}
	w.began, w.seen = head, min(w.next-1, head)
	w.following = w.next > head // there is nothing to read
	return w, nil
}

// Next waits until there are changes and returns them. An error other than the
// context's ends the watch.
func (w *Watcher) Next(ctx context.Context) (WatchBatch, error) {
	for {
		if err := ctx.Err(); err != nil {
			return WatchBatch{}, err
		}
		events, err := w.step(ctx)
		if err != nil {
			return WatchBatch{}, err
		}
		if len(events) > 0 {
			return w.batch(events), nil
		}
	}
}

// CatchUp returns the next part of the history that the watcher still needs, without
// waiting for new changes. If caughtUp is true there are no events, and Next continues.
func (w *Watcher) CatchUp() (batch WatchBatch, caughtUp bool, err error) {
	for !w.following {
		events, err := w.step(context.Background())
		if err != nil {
			return WatchBatch{}, false, err
		}
		if len(events) > 0 {
			return w.batch(events), false, nil
		}
	}
	return WatchBatch{Revision: w.seen}, w.next <= w.seen+1, nil
}

// Progress returns the revision up to which the watcher has delivered
// everything: a bookmark, from which the watch can be resumed at + 1.
func (w *Watcher) Progress() int64 {
	if !w.following || w.stash != nil {
		return w.seen
	}
	batch, ok, err := w.sub.poll(math.MaxInt)
	switch {
	case err != nil:
		w.following = false // a closed subscription fails again in Next
		w.advance(batch.Revision)
	case ok && len(w.fresh(batch)) > 0:
		w.stash = &batch
	default:
		w.advance(batch.Revision)
	}
	return w.seen
}

// Close ends the watch; a Next that waits returns ErrClosed.
func (w *Watcher) Close() { w.sub.Close() }

// step reads the next part from the disk or from the feed.
func (w *Watcher) step(ctx context.Context) ([]*queryv1.KVEvent, error) {
	if w.following {
		return w.follow(ctx)
	}
	return w.read()
}

// batch returns the batch for the events that were read last.
func (w *Watcher) batch(events []*queryv1.KVEvent) WatchBatch {
	return WatchBatch{Events: events, Revision: w.seen, Partial: w.rest > 0}
}

// read reads the next part from the disk.
func (w *Watcher) read() ([]*queryv1.KVEvent, error) {
	part, err := w.load()
	if err != nil {
		return nil, err
	}
	if len(part.Events) > 0 && w.request.Admit != nil {
		if err := w.request.Admit(); err != nil {
			return nil, err
		}
	}
	w.advance(part.Through)
	w.following, w.rest = part.Through >= part.Head, part.Rest
	return w.wanted(part.Events), nil
}

// follow takes what is pending on the subscription.
func (w *Watcher) follow(ctx context.Context) ([]*queryv1.KVEvent, error) {
	batch, err := w.nextBatch(ctx)
	if errors.Is(err, ErrLagging) || errors.Is(err, ErrReset) {
		w.following = false
		w.advance(batch.Revision)
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	events := w.fresh(batch)
	w.advance(batch.Revision)
	return w.wanted(events), nil
}

// fresh returns the changes that were not read from disk already.
func (w *Watcher) fresh(batch Batch) (events []*queryv1.KVEvent) {
	for _, event := range batch.Events {
		if event.GetRevision() >= w.next {
			events = append(events, event.GetKv())
		}
	}
	return events
}

func (w *Watcher) nextBatch(ctx context.Context) (Batch, error) {
	if batch := w.stash; batch != nil {
		w.stash = nil
		size := 0
		for _, event := range batch.Events {
			size += EventBytes(event.GetKv())
		}
		return *batch, w.sub.account.Wait(w.sub.life, cost(size, len(batch.Events)))
	}
	return w.sub.Next(ctx)
}

// advance notes that everything up to a revision is delivered.
func (w *Watcher) advance(revision int64) {
	w.seen = max(w.seen, revision)
	w.next = max(w.next, revision+1)
}

// wanted drops what the request filters out, and versions before unless they
// are asked for. It may reuse the slice, but leaves the events alone.
func (w *Watcher) wanted(events []*queryv1.KVEvent) []*queryv1.KVEvent {
	kept := events[:0]
	var bare []queryv1.KVEvent // room for all, so that not each one is allocated
	for i, event := range events {
		put := event.GetType() == queryv1.KVEvent_TYPE_PUT
		if put && w.request.NoPut || !put && w.request.NoDelete {
			continue
		}
		if !w.request.PrevKV && event.GetPrevious() != nil {
			if bare == nil {
				bare = make([]queryv1.KVEvent, len(events)-i)
			}
			bare[0].Type, bare[0].Kv = event.GetType(), event.GetKv()
			event, bare = &bare[0], bare[1:]
		}
		kept = append(kept, event)
	}
	return kept
}
