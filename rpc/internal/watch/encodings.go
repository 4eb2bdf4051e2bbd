package watch

import (
	"sync"
	"weak"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

const (
	// keptEncodings is how many messages are cached.
	keptEncodings = 64
	// largeEncoding is the size from which a message has the revision of its last change. A later one would
	// depend on when each watch took the changes.
	largeEncoding = 64 << 10
)

// Encodings caches the newest messages, so that a message of many streams is encoded once. It does not keep
// them in memory. The zero value is ready to use.
type Encodings struct {
	mu    sync.Mutex
	known map[any]weak.Pointer[wire.Shared]
	// ring has the keys of known, next the oldest of them.
	ring [keptEncodings]any
	next int
}

// Find returns the message with a comparable key, which build returns.
func (e *Encodings) Find(key any, build func() proto.Message) *wire.Shared {
	e.mu.Lock()
	defer e.mu.Unlock()
	cached, known := e.known[key]
	if found := cached.Value(); found != nil {
		return found
	}
	if e.known == nil {
		e.known = make(map[any]weak.Pointer[wire.Shared], keptEncodings)
	}
	if !known {
		delete(e.known, e.ring[e.next])
		e.ring[e.next], e.next = key, (e.next+1)%keptEncodings
	}
	built := wire.NewShared(build)
	e.known[key] = weak.Make(built)
	return built
}

// pageKey identifies the changes in a message. Committed changes are immutable, so
// messages with the same key are equal.
type pageKey struct {
	kind
	first, told int64 // revisions; all changes from one to the other
	count       int
}

// page returns the message with complete revisions for watches of a kind.
func (e *Encodings) page(kind kind, page feed.WatchBatch) proto.Message {
	if len(page.Events) == 0 {
		return response(nil, page.Revision)
	}
	size := 0
	for _, event := range page.Events {
		size += feed.EventBytes(event)
	}
	if size > largeEncoding {
		page.Revision = page.Events[len(page.Events)-1].GetKv().GetModRevision()
	}
	kind.namespace, kind.every = "", 0 // what is told does not depend on them
	key := pageKey{kind: kind, first: page.Events[0].GetKv().GetModRevision(), told: page.Revision, count: len(page.Events)}
	return e.Find(key, func() proto.Message { return response(page.Events, page.Revision) })
}

// Sender returns a function that is Pack for whole revisions of one watch, with shared messages.
func (e *Encodings) Sender(req *conclavev1.WatchRequest, namespace uint32, send func(proto.Message) error) func(feed.WatchBatch) error {
	kind := startOf(req, 0).kind
	kind.id = namespace
	return func(batch feed.WatchBatch) (err error) {
		for len(batch.Events) > 0 && err == nil {
			var page feed.WatchBatch
			if page, batch = batch.Page(); feed.Fitting(page.Events) == len(page.Events) {
				err = send(e.page(kind, page))
			} else {
				err = Pack(page, func(m *conclavev1.WatchResponse) error { return send(m) })
			}
		}
		return err
	}
}
