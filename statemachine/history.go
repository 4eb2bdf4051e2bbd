package statemachine

import (
	"cmp"
	"errors"

	"github.com/conclavehq/conclave/internal/format/keys"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
	"github.com/conclavehq/conclave/statemachine/mvcc"
	"github.com/conclavehq/conclave/statemachine/store"
)

// The limits of one part of the history: events, bytes in them, and changes of other
// keys that are read on the way, as a multiple of the events. The last revision is
// read whole, unless it exceeds splitFactor times these limits and the watcher accepts parts.
// The limit on other keys lets a goroutine that serves many watchers take turns.
const (
	defaultHistoryEvents = 1000
	historyBytes         = 1 << 20
	historyPassed        = 5
	splitFactor          = 2
)

// Watch watches keys on this replica.
func (m *Machine) Watch(req feed.WatchRequest) (*feed.Watcher, error) {
	return m.feed.Watch(history{machine: m}, req)
}

// Feed returns the feed of this replica and its history, from which a watch can be served elsewhere.
func (m *Machine) Feed() (*feed.Feed, feed.PartHistory) { return m.feed, history{machine: m} }

// history reads changes from the machine's DB for watchers. Each part is read from its
// own view, so a slow watcher holds no view.
type history struct {
	machine *Machine
}

var _ feed.PartHistory = history{}

// Head returns a namespace's revision.
func (h history) Head(namespace uint32) (int64, error) {
	view, revision, err := h.open(namespace)
	if err != nil {
		return 0, err
	}
	return revision, view.Close()
}

// Changes reads the next part of a namespace's history.
func (h history) Changes(req feed.WatchRequest, from int64) (feed.Changes, error) {
	return h.read(req, from, 0, false)
}

// ChangesInParts is Changes, but splits a large revision.
func (h history) ChangesInParts(req feed.WatchRequest, from int64, number uint32) (feed.Changes, error) {
	return h.read(req, from, number, true)
}

func (h history) read(req feed.WatchRequest, from int64, number uint32, split bool) (_ feed.Changes, err error) {
	view, head, err := h.open(req.Namespace)
	if err != nil {
		return feed.Changes{}, err
	}
	defer finishRead(view, &err)

	part := feed.Changes{Through: head, Head: head}
	if from > head {
		return part, nil
	}
	size, passed, last := 0, 0, from
	earlier, earlierSize := 0, 0 // the events before the revision last
	// reach is called before the changes of a revision are read. It returns false if
	// the part is full.
	reach := func(revision int64) bool {
		enough := len(part.Events) >= h.machine.historyEvents || size >= historyBytes ||
			passed >= historyPassed*h.machine.historyEvents || number > 0
		if revision == last {
			return true
		}
		if enough {
			part.Through = last
			return false
		}
		last, earlier, earlierSize = revision, len(part.Events), size
		return true
	}
	query := mvcc.Changes{
		From: from, Number: number, To: head, Key: req.Key, RangeEnd: req.RangeEnd, Previous: req.PrevKV,
		Passed: func(revision int64) bool {
			passed++
			return reach(revision)
		},
	}
	if split {
		query.Before = func(revision int64, next uint32) bool {
			if revision != last || len(part.Events)-earlier < splitFactor*h.machine.historyEvents && size-earlierSize < splitFactor*historyBytes {
				return true
			}
			if part.Through = revision - 1; earlier > 0 {
				part.Events = part.Events[:earlier] // the large revision begins the next part
			} else {
				part.Rest = next
			}
			return false
		}
	}
	refusal := mvcc.Read(view, keys.Namespace(req.Namespace)).History(query,
		func(revision int64, event *queryv1.KVEvent) bool {
			if !reach(revision) {
				return false
			}
			part.Events = append(part.Events, event)
			size += len(event.GetKv().GetValue()) + len(event.GetPrevious().GetValue())
			return true
		})
	if err := view.Err(); err != nil {
		return feed.Changes{}, err
	}
	if refusal != nil {
		return feed.Changes{}, &feed.CompactedError{Revision: refusal.GetRevision()}
	}
	return part, nil
}

// open opens a view and returns the namespace's revision in it.
func (h history) open(namespace uint32) (*store.View, int64, error) {
	view, err := h.machine.view()
	if errors.Is(err, ErrClosed) {
		return nil, 0, feed.ErrClosed
	}
	if err != nil {
		return nil, 0, err
	}
	rec, _ := loadNamespace(view, keys.Namespace(namespace))
	if rec.GetDropped() || view.Err() != nil {
		_ = view.Close()
		return nil, 0, cmp.Or(view.Err(), feed.ErrNamespaceDropped)
	}
	return view, rec.GetRevision(), nil
}
