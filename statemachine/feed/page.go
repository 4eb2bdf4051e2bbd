package feed

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/internal/net/budget"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// The limits of a message to a client: changes, and bytes of keys and values. A message
// costs as much as a call, so few large ones are better than many small ones.
const (
	fullEvents = 1000
	fullBytes  = 1 << 20
)

// Page splits off as many whole revisions as fit in a message, but at least one.
func (b WatchBatch) Page() (page, rest WatchBatch) {
	fit := Fitting(b.Events)
	if fit == len(b.Events) {
		return b, WatchBatch{Revision: b.Revision}
	}
	// Step back to where a revision ends; forward, if it is the first one.
	end := fit
	for end > 0 && sameRevision(b.Events[end-1], b.Events[end]) {
		end--
	}
	if end == 0 {
		for end = fit; end < len(b.Events) && sameRevision(b.Events[end-1], b.Events[end]); {
			end++
		}
	}
	page, rest = b, WatchBatch{Events: b.Events[end:], Revision: b.Revision}
	if len(rest.Events) > 0 {
		page = WatchBatch{Events: b.Events[:end], Revision: b.Events[end-1].GetKv().GetModRevision()}
	}
	return page, rest
}

// Fitting returns how many of the events fit in a message, at least one.
func Fitting(events []*queryv1.KVEvent) int {
	size := 0
	for i, event := range events {
		size += EventBytes(event)
		if i == fullEvents || size > fullBytes && i > 0 {
			return i
		}
	}
	return len(events)
}

// EventBytes returns how many bytes an event counts in a message.
func EventBytes(e *queryv1.KVEvent) int {
	return len(e.GetKv().GetKey()) + len(e.GetKv().GetValue()) + len(e.GetPrevious().GetValue())
}

func sameRevision(a, b *queryv1.KVEvent) bool {
	return a.GetKv().GetModRevision() == b.GetKv().GetModRevision()
}

// NextWithin is Next with a timeout, 0 for none. quiet reports whether it passed
// without changes.
func (w *Watcher) NextWithin(ctx context.Context, while time.Duration) (batch WatchBatch, quiet bool, err error) {
	if while <= 0 {
		batch, err = w.Next(ctx)
		return batch, false, err
	}
	bounded, cancel := context.WithTimeout(ctx, while)
	defer cancel()
	batch, err = w.Next(bounded)
	if err != nil && errors.Is(err, bounded.Err()) && ctx.Err() == nil {
		return batch, true, nil
	}
	return batch, false, err
}

// PartHistory is a History that can read a large revision in parts.
type PartHistory interface {
	History
	// ChangesInParts is Changes, except that it returns a large revision by itself, one part per
	// call. number is Changes.Rest of the previous call.
	ChangesInParts(req WatchRequest, from int64, number uint32) (Changes, error)
}

// AcceptParts lets the watcher return a large revision in parts, so that it is never in memory as a
// whole. The caller must then pass each partial batch to Parts before any other call.
func (w *Watcher) AcceptParts() { w.parts, _ = w.history.(PartHistory) }

// Parts visits a partial batch and the remaining parts of its revision. All parts have events, and
// only the last one is not partial. Any other batch is its own only part. An error ends the watch.
func (w *Watcher) Parts(part WatchBatch, visit func(WatchBatch) error) error {
	for w.rest > 0 {
		events, err := w.read()
		if err != nil {
			return err
		}
		if len(events) == 0 {
			continue
		}
		if len(part.Events) > 0 {
			if err := visit(part); err != nil {
				return err
			}
		}
		part.Events = events
	}
	if len(part.Events) == 0 {
		return nil
	}
	return visit(w.batch(part.Events))
}

// changes returns the next part of the history.
func (w *Watcher) changes() (Changes, error) {
	if w.parts == nil {
		return w.history.Changes(w.request, w.next)
	}
	return w.parts.ChangesInParts(w.request, w.next, w.rest)
}

// Charge is Subscription.Charge for the changes from the feed and from the disk.
func (w *Watcher) Charge(ctx context.Context) { w.sub.Charge(ctx) }

// partsFactor is how many parts of a large revision a watcher holds memory for.
const partsFactor = 4

// load is changes within the watcher's account.
func (w *Watcher) load() (part Changes, err error) {
	account, ctx := w.sub.account, w.sub.life
	if account == nil || w.rest > 0 { // a revision keeps the memory of its first part
		return w.changes()
	}
	if err := account.Rest(ctx); err != nil {
		return part, err
	}
	err = account.Load(ctx, func() (size int, err error) {
		turns := account.Turns()
		if err := turns.Enter(ctx); err != nil {
			return 0, context.Cause(ctx)
		}
		defer turns.Leave()
		part, err = w.changes()
		for _, event := range part.Events {
			size += EventBytes(event)
		}
		if size = budget.Response(size, len(part.Events)); part.Rest > 0 {
			size *= partsFactor
		}
		return size, err
	}, func() { part = Changes{} })
	return part, err
}
