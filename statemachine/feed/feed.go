package feed

import (
	"cmp"
	"slices"
	"sync"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// DefaultBuffer is how many events a subscription may have pending.
const DefaultBuffer = 4096

// maxPendingBytes is how many bytes of events a subscription may have pending by default.
const maxPendingBytes = 16 << 20

// What an event, a chunk and a reference to either take in memory beside their content.
const eventBytes, chunkBytes, pointerBytes = 300, 48, 8

// Progress is the revision that a namespace has reached.
type Progress struct {
	Namespace uint32
	Revision  int64
	// KeysUntold reports whether events for keys are missing, because WantsKeys
	// returned false. Subscriptions made since then get ErrLagging.
	KeysUntold bool
}

// Feed distributes the committed events of one shard. Use New to create one.
type Feed struct {
	buffer, bufferBytes int

	mu struct {
		sync.Mutex
		closed bool
		index  uint64
		// revisions has the last published revisions, by namespace.
		revisions map[uint32]int64
		topics    map[Filter]*topic
		// ranges has the topics of kindRange, by namespace.
		ranges map[uint32]*ranges
		// keys has the number of topics of keys and ranges, by namespace.
		keys map[uint32]int
		// touched is scratch space of Publish.
		touched []*topic
		// sinks get everything that is published; see Relay.
		sinks []Sink
		ended endedTickets
		// period counts the calls of sweepLocked, and delivered the memory of the events since the last.
		// counted is the event that was added to it last.
		period    uint64
		delivered int
		counted   *queryv1.Event
	}
}

// topic is a filter that has subscribers.
type topic struct {
	filter      Filter
	subscribers []*Subscription
	// matched collects the events of the running Publish. All subscribers share the
	// slice, so it is not changed afterwards.
	matched []*queryv1.Event
}

// New returns a feed whose subscriptions have up to buffer pending events each; 0 means
// DefaultBuffer.
func New(buffer int) *Feed { return NewSized(buffer, 0) }

// NewSized is New with a limit on the size of a subscription's pending events; 0 means 16 MiB.
func NewSized(buffer, bytes int) *Feed {
	if buffer <= 0 {
		buffer = DefaultBuffer
	}
	f := &Feed{buffer: buffer, bufferBytes: cmp.Or(bytes, maxPendingBytes)}
	f.mu.revisions = map[uint32]int64{}
	f.mu.topics = map[Filter]*topic{}
	f.mu.ranges = map[uint32]*ranges{}
	f.mu.keys = map[uint32]int{}
	f.mu.ended.highest = map[uint32]int64{}
	return f
}

// Publish delivers events to their subscriptions. The subscribers share the events, so
// they must not change afterwards. progress has the namespaces whose revision has
// changed, and index is the log index up to which everything is published. Publish must
// not be called concurrently.
func (f *Feed) Publish(events []*queryv1.Event, progress []Progress, index uint64) {
	f.PublishExcept(nil, events, progress, index)
}

// PublishExcept is Publish for a commit that has no events for the key ranges in omitted. The
// subscriptions that overlap one get ErrLagging instead of any of the commit's events.
func (f *Feed) PublishExcept(omitted []Filter, events []*queryv1.Event, progress []Progress, index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.mu.ended.record(events)
	if len(f.mu.topics) > 0 {
		for _, event := range events {
			f.matchLocked(event)
		}
	}
	for i, t := range f.mu.touched {
		chunk := &chunk{events: t.matched, index: index, period: f.mu.period}
		f.mu.delivered += chunkBytes + pointerBytes*(len(t.matched)+len(t.subscribers))
		for _, event := range t.matched {
			chunk.bytes += event.SizeVT()
		}
		if !slices.ContainsFunc(omitted, t.filter.overlaps) {
			for _, s := range t.subscribers {
				s.deliver(chunk)
			}
		}
		t.matched, f.mu.touched[i] = nil, nil
	}
	f.mu.touched, f.mu.counted = f.mu.touched[:0], nil
	if f.mu.delivered > 2*f.bufferBytes {
		f.sweepLocked()
	}

	for _, keys := range omitted {
		f.interruptLocked(keys)
	}

	f.mu.index = index
	for _, p := range progress {
		if p.KeysUntold && f.mu.revisions[p.Namespace] != p.Revision {
			f.interruptLocked(KV(p.Namespace, nil, []byte{0}))
		}
		f.mu.revisions[p.Namespace] = p.Revision
	}
	for _, sink := range f.mu.sinks {
		sink.PublishExcept(omitted, events, progress, index)
	}
}

// WantsKeys reports whether there is a subscription to keys of a namespace.
func (f *Feed) WantsKeys(namespace uint32) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.keys[namespace] > 0 || slices.ContainsFunc(f.mu.sinks, func(s Sink) bool { return s.WantsKeys(namespace) })
}

// interruptLocked interrupts the subscriptions that overlap a key range, because events are missing.
func (f *Feed) interruptLocked(keys Filter) {
	namespace := keys.namespace
	if f.mu.keys[namespace] == 0 {
		return
	}
	for filter, t := range f.mu.topics {
		if !filter.overlaps(keys) {
			continue
		}
		for _, s := range t.subscribers {
			s.interrupt(ErrLagging, f.mu.revisions[namespace])
		}
	}
}

// matchLocked adds an event to the topics that select it.
func (f *Feed) matchLocked(event *queryv1.Event) {
	topicsOf(event, func(filter Filter) {
		if t := f.mu.topics[filter]; t != nil {
			f.addLocked(t, event)
		}
	})
	if kv := event.GetKv(); kv != nil {
		if ranges := f.mu.ranges[event.GetNamespaceId()]; ranges != nil {
			ranges.containing(kv.GetKv().GetKey(), func(t *topic) { f.addLocked(t, event) })
		}
	}
}

func (f *Feed) addLocked(t *topic, event *queryv1.Event) {
	if len(t.matched) == 0 {
		f.mu.touched = append(f.mu.touched, t)
	}
	t.matched = append(t.matched, event)
	if f.mu.counted != event {
		f.mu.counted = event
		f.mu.delivered += event.SizeVT() + eventBytes
	}
}

// sweepLocked interrupts the subscriptions that have read nothing for a whole period. Subscriptions share their
// events, so all of them together keep at most those of two periods in memory.
func (f *Feed) sweepLocked() {
	for _, t := range f.mu.topics {
		for _, s := range t.subscribers {
			s.dropBefore(f.mu.period)
		}
	}
	f.mu.period, f.mu.delivered = f.mu.period+1, 0
}

// Subscribe returns a subscription to the events published from now on, after its start
// index. If the feed is closed, so is the subscription.
func (f *Feed) Subscribe(filter Filter) *Subscription {
	return f.subscribe(&Subscription{filter: filter})
}

func (f *Feed) subscribe(s *Subscription) *Subscription {
	f.mu.Lock()
	defer f.mu.Unlock()

	filter := s.filter
	s.feed, s.start = f, f.mu.index
	if s.ready == nil {
		s.wake = make(chan struct{}, 1)
	}
	if f.mu.closed {
		s.end(ErrClosed)
		return s
	}
	t := f.mu.topics[filter]
	if t == nil {
		t = &topic{filter: filter}
		f.mu.topics[filter] = t
		if filter.ofKeys() {
			f.mu.keys[filter.namespace]++
		}
		if filter.kind == kindRange {
			if f.mu.ranges[filter.namespace] == nil {
				f.mu.ranges[filter.namespace] = &ranges{}
			}
			f.mu.ranges[filter.namespace].add(t)
		}
	}
	s.slot = len(t.subscribers)
	t.subscribers = append(t.subscribers, s)
	return s
}

// unsubscribe removes a subscription from its topic.
func (f *Feed) unsubscribe(s *Subscription) {
	f.mu.Lock()
	defer f.mu.Unlock()

	t := f.mu.topics[s.filter]
	if t == nil || s.slot >= len(t.subscribers) || t.subscribers[s.slot] != s {
		return // already closed
	}
	last := len(t.subscribers) - 1
	t.subscribers[s.slot] = t.subscribers[last]
	t.subscribers[s.slot].slot = s.slot
	t.subscribers[last] = nil
	t.subscribers = t.subscribers[:last]
	if last > 0 {
		return
	}
	delete(f.mu.topics, s.filter)
	if s.filter.ofKeys() {
		if f.mu.keys[s.filter.namespace]--; f.mu.keys[s.filter.namespace] == 0 {
			delete(f.mu.keys, s.filter.namespace)
		}
	}
	if s.filter.kind == kindRange {
		ranges := f.mu.ranges[s.filter.namespace]
		if ranges.remove(t); len(ranges.sorted) == 0 {
			delete(f.mu.ranges, s.filter.namespace)
		}
	}
}

// progress returns the last published revision of a namespace, and the last published
// log index.
func (f *Feed) progress(namespace uint32) (revision int64, index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.revisions[namespace], f.mu.index
}

// Reset interrupts all subscriptions with ErrReset, because the state was replaced by
// one at the given index and revisions. Pending events are dropped.
func (f *Feed) Reset(progress []Progress, index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.mu.index = index
	f.mu.ended.restart(index)
	clear(f.mu.revisions)
	for _, p := range progress {
		f.mu.revisions[p.Namespace] = p.Revision
	}
	for _, t := range f.mu.topics {
		for _, s := range t.subscribers {
			s.interrupt(ErrReset, 0)
		}
	}
	for _, sink := range f.mu.sinks {
		sink.Reset(progress, index)
	}
}

// ResetNamespace interrupts the subscriptions of a dropped namespace with ErrReset.
func (f *Feed) ResetNamespace(namespace uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.mu.ended.restart(f.mu.index)
	for filter, t := range f.mu.topics {
		if filter.namespace != namespace || filter.kind == kindSystem {
			continue
		}
		for _, s := range t.subscribers {
			s.interrupt(ErrReset, 0)
		}
	}
	for _, sink := range f.mu.sinks {
		sink.ResetNamespace(namespace)
	}
}

// Close closes all subscriptions. Later ones are closed from the start.
func (f *Feed) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.mu.closed = true
	for _, t := range f.mu.topics {
		for _, s := range t.subscribers {
			s.end(ErrClosed)
		}
	}
	clear(f.mu.topics)
	clear(f.mu.ranges)
	clear(f.mu.keys)
}
