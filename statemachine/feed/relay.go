package feed

import (
	"maps"
	"slices"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Sink receives what a feed publishes. A Feed is one. Its methods are those of Feed, and are called
// with the source's lock held, so they must not block.
type Sink interface {
	PublishExcept(omitted []Filter, events []*queryv1.Event, progress []Progress, index uint64)
	Reset(progress []Progress, index uint64)
	ResetNamespace(namespace uint32)
	WantsKeys(namespace uint32) bool
}

// Relay resets a sink to the feed's progress, and passes it all later publications until stop is
// called. Closing the feed does not close the sink.
func (f *Feed) Relay(to Sink) (stop func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	progress := make([]Progress, 0, len(f.mu.revisions))
	for _, namespace := range slices.Sorted(maps.Keys(f.mu.revisions)) {
		progress = append(progress, Progress{Namespace: namespace, Revision: f.mu.revisions[namespace]})
	}
	to.Reset(progress, f.mu.index)
	f.mu.sinks = append(f.mu.sinks, to)
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.mu.sinks = slices.DeleteFunc(f.mu.sinks, func(s Sink) bool { return s == to })
	}
}

// Sibling returns a new feed with the same limits.
func (f *Feed) Sibling() *Feed { return NewSized(f.buffer, f.bufferBytes) }

// Index returns the log index up to which everything is published.
func (f *Feed) Index() uint64 {
	_, index := f.progress(0)
	return index
}

// Interest reports whether the feed has subscriptions, and returns the sorted namespaces that have
// some to keys.
func (f *Feed) Interest() (subscribed bool, keys []uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.mu.topics) > 0, slices.Sorted(maps.Keys(f.mu.keys))
}

// Keys returns the arguments with which KV made a filter.
func (f Filter) Keys() (namespace uint32, key, rangeEnd []byte) {
	return f.namespace, []byte(f.name), []byte(f.end)
}
