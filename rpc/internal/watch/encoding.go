package watch

import (
	"errors"
	"sync"

	"github.com/conclavehq/conclave/internal/net/wire"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
	"github.com/conclavehq/conclave/statemachine/feed"
)

const (
	// keptEncodings is how many messages are cached, maxKeptEncoding the largest one.
	keptEncodings   = 64
	maxKeptEncoding = 64 << 10
)

// encodings caches the newest messages, so that a message of many streams is encoded once.
// The zero value is ready to use.
type encodings struct {
	mu    sync.Mutex
	known map[encodingKey]*encoding
	// ring has the keys of known, next the oldest of them.
	ring [keptEncodings]encodingKey
	next int
}

// encodingKey identifies the changes in a message. Committed changes are immutable, so
// messages with the same key are equal.
type encodingKey struct {
	kind
	first, told int64 // revisions; all changes from one to the other
	count       int
}

type encoding struct {
	once sync.Once
	data []byte
	err  error
}

// errNotEncoded is the cached error of a message whose encoding panicked.
var errNotEncoded = errors.New("watch: cannot encode events")

// encode returns the message with complete revisions for watches of a kind.
func (e *encodings) encode(kind kind, page feed.WatchBatch) ([]byte, error) {
	size := 0
	for _, event := range page.Events {
		size += feed.EventBytes(event)
	}
	if len(page.Events) == 0 || size > maxKeptEncoding {
		return encodePage(page)
	}
	kind.namespace, kind.every = "", 0 // what is told does not depend on them
	found := e.find(encodingKey{kind: kind, first: page.Events[0].GetKv().GetModRevision(), told: page.Revision, count: len(page.Events)})
	found.once.Do(func() { found.data, found.err = encodePage(page) })
	return found.data, found.err
}

// find returns the cache entry of a key, which is empty for a new key.
func (e *encodings) find(key encodingKey) *encoding {
	e.mu.Lock()
	defer e.mu.Unlock()
	found := e.known[key]
	if found == nil {
		if e.known == nil {
			e.known = make(map[encodingKey]*encoding, keptEncodings)
		}
		found = &encoding{err: errNotEncoded}
		delete(e.known, e.ring[e.next])
		e.ring[e.next], e.known[key] = key, found
		e.next = (e.next + 1) % keptEncodings
	}
	return found
}

func encodePage(page feed.WatchBatch) ([]byte, error) {
	return wire.Append(nil, response(page.Events, page.Revision))
}

// Pack sends changes in as few messages as their limits allow. The changes of a revision
// stay in one message (promise D4) unless they exceed it: then only the last message marks
// the revision as complete.
func Pack(batch feed.WatchBatch, send func(*conclavev1.WatchResponse) error) error {
	for len(batch.Events) > 0 {
		var page feed.WatchBatch
		page, batch = batch.Page()
		for events := page.Events; len(events) > 0; {
			part := events[:feed.Fitting(events)]
			events = events[len(part):]
			message := response(part, page.Revision)
			if len(events) > 0 {
				message.Revision = part[0].GetKv().GetModRevision() - 1
			}
			if err := send(message); err != nil {
				return err
			}
		}
	}
	return nil
}

func response(events []*queryv1.KVEvent, told int64) *conclavev1.WatchResponse {
	return &conclavev1.WatchResponse{Revision: told, Events: translate.Each(events, translate.KVEvent)}
}
