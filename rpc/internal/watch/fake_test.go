package watch

import (
	"context"
	"sync"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/edge"
	"github.com/conclavehq/conclave/rpc/internal/translate"
	"github.com/conclavehq/conclave/statemachine/feed"
)

var allKeys = &conclavev1.Span{Extent: &conclavev1.Span_Prefix{Prefix: true}}

// fake is a namespace that keeps all changes but the first. Its feed is a real one.
type fake struct {
	feed *feed.Feed

	mu       sync.Mutex
	revision int64
	history  []*queryv1.KVEvent // by revision
}

func (f *fake) server() *Server {
	return New(Config{
		Check: func(req *conclavev1.WatchRequest) error {
			if req.GetNoPuts() && req.GetNoDeletes() {
				return apierror.New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT, "nothing is left to watch")
			}
			return nil
		},
		Follow: f.follow,
		Edge:   edge.New(context.Background(), nil, nil, zerolog.Nop()),
	})
}

func (f *fake) follow(ctx context.Context, req *conclavev1.WatchRequest, start int64, read Reader) error {
	if req.GetNamespace() != "" {
		return &api.RefusedError{Refusal: &logv1.Refusal{Reason: logv1.Reason_REASON_NAMESPACE_NOT_FOUND}}
	}
	key, end := translate.KeyRange(req.GetSpan())
	watcher, err := f.feed.Watch(f, feed.WatchRequest{Namespace: 1, Key: key, RangeEnd: end, StartRevision: start})
	if err != nil {
		return err
	}
	defer watcher.Close()
	return read(ctx, 1, watcher)
}

// publish commits changes at the next revision.
func (f *fake) publish(changes ...*queryv1.KVEvent) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.revision++
	var events []*queryv1.Event
	for _, change := range changes {
		change.Kv.ModRevision = f.revision
		events = append(events, &queryv1.Event{NamespaceId: 1, Revision: f.revision, Body: &queryv1.Event_Kv{Kv: change}})
	}
	f.history = append(f.history, changes...)
	f.feed.Publish(events, []feed.Progress{{Namespace: 1, Revision: f.revision}}, uint64(f.revision))
}

func put(key, value string) *queryv1.KVEvent {
	return &queryv1.KVEvent{
		Type: queryv1.KVEvent_TYPE_PUT,
		Kv:   &logv1.KeyValue{Key: []byte(key), Value: []byte(value)},
	}
}

// Head and Changes make the fake a history for watchers.
func (f *fake) Head(uint32) (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.revision, nil
}

func (f *fake) Changes(_ feed.WatchRequest, from int64) (feed.Changes, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if from < 2 {
		return feed.Changes{}, &feed.CompactedError{Revision: 2}
	}
	out := feed.Changes{Through: f.revision, Head: f.revision}
	for _, event := range f.history {
		if event.GetKv().GetModRevision() >= from {
			out.Events = append(out.Events, event)
		}
	}
	return out, nil
}
