package conclave

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/connection"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// EventType is the type of an Event.
type EventType int

// The types of events.
const (
	// EventPut is a write of a key.
	EventPut EventType = iota + 1
	// EventDelete is the deletion of a key, including by the end of its lease.
	EventDelete
	// EventProgress only reports the revision that the watch has reached; see WithProgress.
	EventProgress
)

// String returns the name of the type, e.g. "put".
func (t EventType) String() string {
	switch t {
	case EventPut:
		return "put"
	case EventDelete:
		return "delete"
	case EventProgress:
		return "progress"
	}
	return "unknown"
}

// Event is one change of one key. The changes of a transaction have the same
// revision and are yielded one after another. A client's watches share the values
// of an event: do not modify KV.Value or Previous.
type Event struct {
	Type EventType
	// Revision is the change's revision; for EventProgress, all changes up to it
	// were yielded.
	Revision Revision
	// KV is the new version; for a delete only its Key and Modified are set.
	KV KV
	// Previous is the previous version, if WithPrevious is set and it is not
	// compacted.
	Previous *KV
}

// WatchOption configures Watch. Options: FromRevision, WithEnd, WithFromKey,
// WithPrefix, WithPrevious, WithProgress, WithoutDeletes and WithoutPuts.
type WatchOption interface {
	applyWatch(*watch)
}

type watchOptionFunc func(*watch)

func (f watchOptionFunc) applyWatch(w *watch) { f(w) }

// FromRevision starts the watch with the changes of that revision. Default: with
// the next change.
func FromRevision(revision Revision) WatchOption {
	return watchOptionFunc(func(w *watch) { w.req.StartRevision = int64(revision) })
}

// WithoutPuts omits writes.
func WithoutPuts() WatchOption {
	return watchOptionFunc(func(w *watch) { w.req.NoPuts = true })
}

// WithoutDeletes omits deletions.
func WithoutDeletes() WatchOption {
	return watchOptionFunc(func(w *watch) { w.req.NoDeletes = true })
}

// WithProgress yields an EventProgress when the watch begins and whenever nothing
// has changed for that long, at least 100 ms. Store its Revision to resume from
// the next one.
func WithProgress(every time.Duration) WatchOption {
	return watchOptionFunc(func(w *watch) { w.req.ProgressEvery = durationpb.New(every) })
}

// Watch yields each change to a key, or to many with WithPrefix, WithEnd or
// WithFromKey, once, in order and without gaps. It resumes after reconnects and
// node failures. It ends with the error of ctx, or with ErrCompacted if the
// revision to resume from was compacted; start over from the *Error's Revision.
// It never continues in a recreated or restored cluster; see ErrClusterReplaced.
//
// Without FromRevision, Watch reads the current revision, so the first loop over its result gets every change
// after the call, even if it begins later. That loop also gets the error of the read.
func (c *Client) Watch(ctx context.Context, key string, opts ...WatchOption) iter.Seq2[Event, error] {
	start, err := c.watchStart(ctx, newWatch(c, key, opts).req)
	var used atomic.Bool
	return func(yield func(Event, error) bool) {
		switch first := !used.Swap(true); {
		case !first:
			c.Watch(ctx, key, opts...)(yield)
		case err != nil:
			yield(Event{}, withOp(err, "watch %q", key))
		default:
			c.watchIn(ctx, new(historyID), key, append(slices.Clip(opts), FromRevision(start))...)(yield)
		}
	}
}

// watchStart returns the first revision of a watch that begins now.
func (c *Client) watchStart(ctx context.Context, req *conclavev1.WatchRequest) (Revision, error) {
	if span := req.GetSpan(); strings.HasSuffix(span.GetKey(), "/") && proto.Equal(span, &conclavev1.Span{Key: span.GetKey()}) {
		return 0, invalidf("the key ends with a slash, but the watch is for that key alone; watch it as a prefix, or as a range")
	}
	if start := req.GetStartRevision(); start != 0 {
		return Revision(start), nil
	}
	head, err := c.rangePage(ctx, rangeRequest("", []RangeOption{
		rangeOptionFunc(func(r *conclavev1.RangeRequest) { r.Span = req.GetSpan() }), WithLimit(1), KeysOnly(), withoutCount(),
	}))
	if err != nil {
		return 0, err
	}
	return head.Revision + 1, nil
}

func newWatch(c *Client, key string, opts []WatchOption) *watch {
	w := &watch{req: &conclavev1.WatchRequest{Namespace: c.namespaceAddress(), Span: &conclavev1.Span{Key: key}}}
	for _, opt := range opts {
		opt.applyWatch(w)
	}
	return w
}

// historyID identifies the history to which revisions belong. It is 0 until a node reports it.
type historyID uint64

// check returns an error if a response belongs to another history than the earlier ones.
func (h *historyID) check(reported historyID) error {
	if *h = cmp.Or(*h, reported); reported != 0 && reported != *h {
		return &Error{Reason: fault.ClusterReplaced, Message: "the cluster was recreated or restored, so changes may be missing; read the current state again"}
	}
	return nil
}

// watchIn is Watch for changes that may continue those of an earlier watch.
func (c *Client) watchIn(ctx context.Context, history *historyID, key string, opts ...WatchOption) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		w := newWatch(c, key, opts)
		var replaced error
		err := call.Follow(ctx, c.calls, watchKeys, w.open, func(n *watchMessage) bool {
			replaced = history.check(n.history)
			return replaced == nil && w.yieldEvents(ctx, n, yield)
		})
		if err = cmp.Or(err, replaced); err != nil {
			yield(Event{}, withOp(err, "watch %q", key))
		}
	}
}

// bookmarkEvery is how often an idle watch learns the current revision. Otherwise it would resume from one that
// is long compacted, when its node restarts or its login expires.
const bookmarkEvery = 30 * time.Second

// watch is the state of one watch across its streams.
type watch struct {
	req *conclavev1.WatchRequest

	// A transaction may take several messages. If the stream breaks between them,
	// the next one repeats the first part, which is then skipped.
	partial  int64 // the revision that is being yielded
	yielded  int   // how many of its changes were yielded
	skipping int   // how many of them to skip

	bookmark int64 // the latest revision received

	streams streamListener // may be nil
}

// streamListener learns what the events of a watch do not show.
type streamListener interface {
	// opening is called before each attempt to open a stream.
	opening()
	// reached is called after each message: all changes up to that revision were yielded.
	reached(context.Context, Revision)
}

// watchMessage is a message to one watch, or to several that share it.
type watchMessage struct {
	events   []Event
	revision int64
	history  historyID
}

// newWatches returns the watches of keys at a node, which share a stream.
func newWatches(pool *connection.Pool, address string, led func(leader []string)) call.Watches {
	return connection.NewWatches(pool, address, watchMessageFrom, led)
}

func watchKeys(s *call.Streams, ctx context.Context, req *conclavev1.WatchRequest) (*connection.Watch[watchMessage], error) {
	return s.Watches.(*connection.Watches[watchMessage]).Open(ctx, s.Services, req)
}

func watchMessageFrom(res *conclavev1.WatchResponse) *watchMessage {
	return &watchMessage{events: each(res.GetEvents(), eventFrom), revision: res.GetRevision(), history: historyID(res.GetHistoryId())}
}

// open returns the request that resumes after the last message.
func (w *watch) open() *conclavev1.WatchRequest {
	if w.streams != nil {
		w.streams.opening()
	}
	w.skipping = w.yielded
	req := proto.CloneOf(w.req)
	req.ProgressEvery = cmp.Or(req.ProgressEvery, durationpb.New(bookmarkEvery))
	return req
}

// yieldEvents yields the new changes in a message.
func (w *watch) yieldEvents(ctx context.Context, n *watchMessage, yield func(Event, error) bool) bool {
	for i := range n.events {
		revision := int64(n.events[i].Revision)
		if revision < w.req.GetStartRevision() {
			continue // sent for another watch
		}
		if revision != w.partial {
			w.partial, w.yielded, w.skipping = revision, 0, 0
		}
		if w.skipping > 0 {
			w.skipping--
			continue
		}
		w.yielded++
		if !yield(n.events[i], nil) {
			return false
		}
	}
	if next := n.revision + 1; next > w.req.GetStartRevision() {
		w.req.StartRevision = next
	}
	if n.revision >= w.partial {
		w.yielded = 0
	}
	w.bookmark = max(w.bookmark, n.revision)
	if w.streams != nil {
		w.streams.reached(ctx, Revision(w.bookmark))
	} else if len(n.events) == 0 && w.req.GetProgressEvery() != nil {
		return yield(Event{Type: EventProgress, Revision: Revision(w.bookmark)}, nil)
	}
	return true
}

func eventFrom(e *conclavev1.KVEvent) Event {
	event := Event{
		Type:     EventPut,
		Revision: Revision(e.GetKv().GetModRevision()),
		KV:       kvFrom(e.GetKv()),
	}
	if e.GetType() == conclavev1.KVEvent_TYPE_DELETE {
		event.Type = EventDelete
	}
	if e.GetPrevious() != nil {
		previous := kvFrom(e.GetPrevious())
		event.Previous = &previous
	}
	return event
}
