package feed

import (
	"context"
	"errors"
	"time"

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
