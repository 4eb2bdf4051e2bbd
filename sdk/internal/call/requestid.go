package call

import (
	"crypto/rand"
	"sync"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// window limits how far a client's latest request may be ahead of its oldest
// unanswered one. The service keeps the answers of everything in between.
const window = 1024

// RequestIDs assigns the request IDs of mutations.
//
// The service remembers the answers to a client from done_below on. A request
// that stays open for hours (a candidate that waits to lead) would therefore keep
// all later answers alive, so a new client ID is begun when the oldest open
// request falls a window behind: open requests alone determine how much is
// remembered.
type RequestIDs struct {
	suffix string

	mu      sync.Mutex // protects current and the fields of all streams
	current *requestStream
}

// requestStream is the state of one client ID.
type requestStream struct {
	client string
	next   uint64              // the next sequence number
	low    uint64              // the lowest open sequence number, or next
	done   [window / 64]uint64 // a bit per s in [low, next), at s % window: s is answered
}

// RequestID identifies one mutation and its retries.
type RequestID struct {
	ids      *RequestIDs
	stream   *requestStream
	sequence uint64
	// doubted is set once a call with this ID has ended with an unknown outcome.
	doubted bool
}

// NewRequestIDs returns a source of IDs whose client IDs end with suffix.
func NewRequestIDs(suffix string) *RequestIDs {
	return &RequestIDs{suffix: suffix}
}

// Begin returns the ID for a new mutation. The caller must end it once it has the
// answer or stops asking for it.
func (r *RequestIDs) Begin() *RequestID {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current == nil || r.current.next-r.current.low >= window {
		r.current = &requestStream{client: rand.Text() + r.suffix, next: 1, low: 1}
	}
	id := &RequestID{ids: r, stream: r.current, sequence: r.current.next}
	r.current.next++
	return id
}

// retire makes later requests use another client ID.
func (id *RequestID) retire() {
	id.ids.mu.Lock()
	defer id.ids.mu.Unlock()
	if id.ids.current == id.stream {
		id.ids.current = nil
	}
}

// replace turns id into a new ID. Its request must not have taken effect.
func (id *RequestID) replace() {
	id.End()
	*id = *id.ids.Begin()
}

// Proto returns the ID in its wire form. Once a request has been given up,
// done_below eventually moves past it, and the service refuses an attempt that
// arrives later.
func (id *RequestID) Proto() *conclavev1.RequestId {
	id.ids.mu.Lock()
	defer id.ids.mu.Unlock()
	return &conclavev1.RequestId{
		Client:    id.stream.client,
		Sequence:  id.sequence,
		DoneBelow: id.stream.low,
	}
}

// End marks the request as answered. Ending twice does nothing.
func (id *RequestID) End() {
	id.ids.mu.Lock()
	defer id.ids.mu.Unlock()
	s := id.stream
	if id.sequence < s.low {
		return
	}
	s.mark(id.sequence, true)
	for s.low < s.next && s.marked(s.low) {
		s.mark(s.low, false)
		s.low++
	}
}

func (s *requestStream) mark(sequence uint64, done bool) {
	word, bit := &s.done[sequence%window/64], uint64(1)<<(sequence%64)
	if done {
		*word |= bit
	} else {
		*word &^= bit
	}
}

func (s *requestStream) marked(sequence uint64) bool {
	return s.done[sequence%window/64]&(1<<(sequence%64)) != 0
}
