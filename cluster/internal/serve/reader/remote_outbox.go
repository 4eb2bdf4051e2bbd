package reader

import (
	"slices"
	"sync"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

const (
	// maxOutboxBytes limits what waits to be sent on one stream. Beyond it the stream ends, and the
	// other node's subscribers read the state again.
	maxOutboxBytes = 8 << 20
	// itemBytes is what a publication and each of its parts count in addition to their data.
	itemBytes = 64
)

// outbox is the feed.Sink of a stream. Apply never waits for it.
type outbox struct {
	// filled holds a token when take has something to return.
	filled chan struct{}

	mu      sync.Mutex // protects what follows
	keys    []uint32   // sorted
	pending []pending
	bytes   int
}

// pending is a publication whose events are not encoded yet.
type pending struct {
	*peerv1.Publication
	events []*queryv1.Event
}

func newOutbox(keys []uint32) *outbox { return &outbox{filled: make(chan struct{}, 1), keys: keys} }

func (o *outbox) want(keys []uint32) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.keys = keys
}

// WantsKeys implements feed.Sink.
func (o *outbox) WantsKeys(namespace uint32) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.wantsLocked(namespace)
}

func (o *outbox) wantsLocked(namespace uint32) bool {
	_, found := slices.BinarySearch(o.keys, namespace)
	return found
}

// PublishExcept implements feed.Sink.
func (o *outbox) PublishExcept(omitted []feed.Filter, events []*queryv1.Event, progress []feed.Progress, index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	p := pending{Publication: &peerv1.Publication{Index: index, Progress: o.progressLocked(progress)}}
	for _, event := range events {
		if event.GetKv() == nil || o.wantsLocked(event.GetNamespaceId()) {
			p.events, o.bytes = append(p.events, event), o.bytes+itemBytes+event.SizeVT()
		}
	}
	for _, filter := range omitted {
		namespace, key, rangeEnd := filter.Keys()
		p.Omitted = append(p.Omitted, &peerv1.OmittedKeys{NamespaceId: namespace, Key: key, RangeEnd: rangeEnd})
		o.bytes += itemBytes + len(key) + len(rangeEnd)
	}
	o.addLocked(p)
}

// Reset implements feed.Sink.
func (o *outbox) Reset(progress []feed.Progress, index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.addLocked(pending{Publication: &peerv1.Publication{Restart: true, Index: index, Progress: o.progressLocked(progress)}})
}

// ResetNamespace implements feed.Sink.
func (o *outbox) ResetNamespace(namespace uint32) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.addLocked(pending{Publication: &peerv1.Publication{DroppedNamespaceId: namespace}})
}

func (o *outbox) progressLocked(progress []feed.Progress) []*peerv1.NamespaceProgress {
	out := make([]*peerv1.NamespaceProgress, len(progress))
	for i, p := range progress {
		out[i] = &peerv1.NamespaceProgress{NamespaceId: p.Namespace, Revision: p.Revision, KeysOmitted: p.KeysUntold || !o.wantsLocked(p.Namespace)}
	}
	return out
}

func (o *outbox) addLocked(p pending) {
	o.pending = append(o.pending, p)
	if o.bytes += itemBytes * (1 + len(p.GetProgress())); o.bytes > maxOutboxBytes {
		o.pending = nil // bytes stays above the limit
	}
	select {
	case o.filled <- struct{}{}:
	default:
	}
}

// take returns what is pending, or errTooSlow if something was dropped.
func (o *outbox) take() (*peerv1.FollowResponse, error) {
	o.mu.Lock()
	taken, overflowed := o.pending, o.bytes > maxOutboxBytes
	o.pending, o.bytes = nil, 0
	o.mu.Unlock()
	if overflowed {
		return nil, errTooSlow
	}
	response := &peerv1.FollowResponse{}
	for _, p := range taken {
		for _, event := range p.events {
			encoded, err := event.MarshalVT()
			if err != nil {
				return nil, err
			}
			p.Events = append(p.Events, encoded)
		}
		response.Publications = append(response.Publications, p.Publication)
	}
	return response, nil
}
