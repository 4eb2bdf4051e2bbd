package feed

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/conclavehq/conclave/internal/net/budget"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// ErrLagging means that the subscriber was too slow and events were dropped. The
// subscription continues. To catch up, the subscriber reads the changes after the
// revision of the batch returned with the error.
var ErrLagging = errors.New("feed: the subscriber is too slow, events were dropped")

// ErrReset means that a snapshot has replaced the replica's state, or that the
// namespace was dropped. The subscription continues; the subscriber reads the state
// again.
var ErrReset = errors.New("feed: the state was replaced")

// ErrClosed means that the subscription or its feed was closed.
var ErrClosed = errors.New("feed: closed")

// Batch is the pending events of a subscription.
type Batch struct {
	// Events are in commit order. They are shared and must not be changed.
	Events []*queryv1.Event
	// Revision is the namespace's revision up to which the subscription has everything.
	Revision int64
	// Index is the log index up to which the subscription has everything.
	Index uint64
}

// Subscription is a stream of the events of one filter. It must be read by one
// goroutine.
type Subscription struct {
	feed   *Feed
	filter Filter
	start  uint64
	// slot is the index in the topic, guarded by feed.mu.
	slot int
	// wake holds a token when events may be pending. If ready is set, it is called
	// instead.
	wake  chan struct{}
	ready func()
	// account, if set, holds memory for the events that were returned last. Waiting for it ends with life.
	account *budget.Account
	life    context.Context
	// admit, if set, is asked before events are returned.
	admit func() error

	mu struct {
		sync.Mutex
		chunks []*chunk
		// count and bytes are of all events in chunks.
		count, bytes int
		// interrupted is ErrLagging or ErrReset until Next returns it. reached is the
		// revision up to which nothing was dropped, or 0.
		interrupted error
		reached     int64
		ended       error
	}
}

// chunk is the events of one Publish for a topic. Its subscribers share it.
type chunk struct {
	events []*queryv1.Event
	bytes  int
	index  uint64
	period uint64
}

// StartIndex returns the log index after which the subscription has all events.
func (s *Subscription) StartIndex() uint64 { return s.start }

// Subscribers returns how many subscriptions of the feed have the same filter, including this one.
func (s *Subscription) Subscribers() int {
	s.feed.mu.Lock()
	defer s.feed.mu.Unlock()
	if t := s.feed.mu.topics[s.filter]; t != nil {
		return len(t.subscribers)
	}
	return 0
}

// Next waits until events are pending and returns all of them. After ErrLagging or
// ErrReset, it can be called again.
func (s *Subscription) Next(ctx context.Context) (Batch, error) {
	for {
		if batch, ok, err := s.Poll(); ok || err != nil {
			return batch, err
		}
		select {
		case <-s.wake:
		case <-ctx.Done():
			return Batch{}, ctx.Err()
		}
	}
}

// Admit has check asked whenever there are events. Its error ends the subscription, because
// they are dropped. It must be called before Next and Poll.
func (s *Subscription) Admit(check func() error) { s.admit = check }

// Charge makes Next and Poll hold memory in the account of ctx for the events that they return, until the next call.
// They wait for the memory until ctx is done. It must be called before them.
func (s *Subscription) Charge(ctx context.Context) { s.account, s.life = budget.AccountOf(ctx), ctx }

// Poll is Next without waiting for events: ok is false if no event is pending. Even then, the
// batch's Revision and Index show the subscription's progress.
func (s *Subscription) Poll() (batch Batch, ok bool, err error) {
	if s.account == nil {
		return s.poll(math.MaxInt)
	}
	if err := s.account.Rest(s.life); err != nil {
		return Batch{}, false, err
	}
	// The events stay pending meanwhile, so that the feed can drop them.
	s.mu.Lock()
	chunks, cost := len(s.mu.chunks), cost(s.mu.bytes, s.mu.count)
	s.mu.Unlock()
	if err := s.account.Wait(s.life, cost); err != nil {
		return Batch{}, false, err
	}
	return s.poll(chunks)
}

// cost returns the cost of sending events, of which one message at a time is built.
func cost(bytes, events int) int { return budget.Response(bytes, min(events, fullEvents)) }

// poll is Poll for at most so many chunks.
func (s *Subscription) poll(chunks int) (batch Batch, ok bool, err error) {
	batch, ok, err = s.take(chunks)
	if ok && s.admit != nil {
		if err := s.admit(); err != nil {
			s.end(err)
			return Batch{}, false, err
		}
	}
	return batch, ok, err
}

// take takes the events of at most so many pending chunks.
func (s *Subscription) take(most int) (batch Batch, ok bool, err error) {
	// Read the progress first: everything published up to it has been delivered, so it
	// is included in what is taken below.
	batch.Revision, batch.Index = s.feed.progress(s.filter.namespace)

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.ended != nil {
		return Batch{}, false, s.mu.ended
	}
	if err := s.mu.interrupted; err != nil {
		s.mu.interrupted = nil
		return Batch{Revision: s.mu.reached}, false, err
	}
	if s.mu.count == 0 {
		return batch, false, nil
	}

	taken := s.mu.chunks[:min(most, len(s.mu.chunks))]
	if len(taken) < len(s.mu.chunks) { // the progress is not reached
		batch = Batch{}
		s.signal()
	}
	switch len(taken) {
	case 0:
		return batch, false, nil
	case 1:
		batch.Events = taken[0].events
	default:
		batch.Events = make([]*queryv1.Event, 0, s.mu.count)
		for _, c := range taken {
			batch.Events = append(batch.Events, c.events...)
		}
	}
	batch.Index = max(batch.Index, taken[len(taken)-1].index)
	batch.Revision = max(batch.Revision, batch.Events[len(batch.Events)-1].GetRevision())
	for _, c := range taken {
		s.mu.count, s.mu.bytes = s.mu.count-len(c.events), s.mu.bytes-c.bytes
	}
	if s.mu.chunks = slices.Delete(s.mu.chunks, 0, len(taken)); s.mu.count == 0 {
		s.dropLocked()
	}
	return batch, true, nil
}

// Close ends the subscription; a waiting Next returns ErrClosed.
func (s *Subscription) Close() {
	s.feed.unsubscribe(s)
	s.end(ErrClosed)
}

// deliver adds a chunk, or interrupts the subscription if it does not fit.
func (s *Subscription) deliver(c *chunk) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.mu.ended != nil || s.mu.interrupted != nil {
		return
	}
	// An empty buffer accepts a publication of any size. Otherwise its subscriber could
	// never catch up.
	full := s.mu.count+len(c.events) > s.feed.buffer || s.mu.bytes+c.bytes > s.feed.bufferBytes
	if s.mu.count > 0 && full {
		s.interruptLocked(ErrLagging, c.events[0].GetRevision()-1)
		return
	}
	s.mu.chunks = append(s.mu.chunks, c)
	s.mu.count += len(c.events)
	s.mu.bytes += c.bytes
	s.signal()
}

// dropLocked drops what is pending, but keeps some memory for reuse.
func (s *Subscription) dropLocked() {
	clear(s.mu.chunks)
	s.mu.chunks = s.mu.chunks[:0]
	if cap(s.mu.chunks) > 4 {
		s.mu.chunks = nil
	}
	s.mu.count, s.mu.bytes = 0, 0
}

// dropBefore interrupts the subscription if it has pending events from before a period of the feed.
func (s *Subscription) dropBefore(period uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.count > 0 && s.mu.chunks[0].period < period {
		s.interruptLocked(ErrLagging, math.MaxInt64)
	}
}

// interrupt drops what is pending and has Next return err. Up to the revision reached,
// only pending events were published.
func (s *Subscription) interrupt(err error, reached int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.ended == nil {
		s.interruptLocked(err, reached)
	}
}

func (s *Subscription) interruptLocked(err error, reached int64) {
	if s.mu.interrupted != nil {
		reached = min(reached, s.mu.reached)
	}
	if s.mu.count > 0 {
		reached = min(reached, s.mu.chunks[0].events[0].GetRevision()-1)
	}
	s.dropLocked()
	s.mu.interrupted, s.mu.reached = err, reached
	s.signal()
}

func (s *Subscription) end(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropLocked()
	s.mu.ended = err
	s.signal()
}

func (s *Subscription) signal() {
	if s.ready != nil {
		s.ready()
		return
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
}
