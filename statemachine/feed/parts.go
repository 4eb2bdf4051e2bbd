package feed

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
