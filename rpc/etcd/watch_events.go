package etcd

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// maxFragment bounds a fragment of a large response, for clients that accept fragments.
const maxFragment = maxRequestBytes + maxOverheadBytes

// watchEvents translates changes without copying keys and values, and allocates all events
// at once.
func watchEvents(changes []*queryv1.KVEvent) []*mvccpb.Event {
	type room struct {
		event        mvccpb.Event
		kv, previous mvccpb.KeyValue
	}
	rooms := make([]room, len(changes))
	events := make([]*mvccpb.Event, len(changes))
	for i, change := range changes {
		r := &rooms[i]
		if change.GetType() == queryv1.KVEvent_TYPE_DELETE {
			r.event.Type = mvccpb.Event_DELETE
		}
		r.event.Kv = copyKeyValue(&r.kv, change.GetKv())
		if change.GetPrevious() != nil {
			r.event.PrevKv = copyKeyValue(&r.previous, change.GetPrevious())
		}
		events[i] = &r.event
	}
	return events
}

func copyKeyValue(to *mvccpb.KeyValue, kv *logv1.KeyValue) *mvccpb.KeyValue {
	to.Key, to.Value = kv.GetKey(), kv.GetValue()
	to.CreateRevision, to.ModRevision, to.Version = kv.GetCreateRevision(), kv.GetModRevision(), kv.GetVersion()
	to.Lease = kv.GetLeaseId()
	return to
}

// sendFragments sends a response, in fragments if it is large. All but the last are marked
// as fragments.
func (w *watchStream) sendFragments(res *pb.WatchResponse) error {
	if proto.Size(res) < maxFragment {
		return w.send(res)
	}
	events := res.GetEvents()
	frame := proto.Size(&pb.WatchResponse{Header: res.GetHeader(), WatchId: res.GetWatchId(), Fragment: true})
	for len(events) > 0 {
		fit, size := 0, frame
		for ; fit < len(events); fit++ {
			// 1 is the size of the field's tag.
			if size += 1 + protowire.SizeBytes(proto.Size(events[fit])); size >= maxFragment && fit > 0 {
				break
			}
		}
		piece := &pb.WatchResponse{
			Header: res.GetHeader(), WatchId: res.GetWatchId(), Events: events[:fit], Fragment: fit < len(events),
		}
		if err := w.send(piece); err != nil {
			return err
		}
		events = events[fit:]
	}
	return nil
}

// watchKind is what watches with the same responses have in common.
type watchKind struct {
	key, end                string
	prevKV, noPut, noDelete bool
}

func kindOf(req *pb.WatchCreateRequest) watchKind {
	kind := watchKind{
		key: string(req.GetKey()), end: string(req.GetRangeEnd()), prevKV: req.GetPrevKv(),
		noPut:    slices.Contains(req.GetFilters(), pb.WatchCreateRequest_NOPUT),
		noDelete: slices.Contains(req.GetFilters(), pb.WatchCreateRequest_NODELETE),
	}
	if kind.key == "" {
		kind.key = "\x00" // the first key
	}
	return kind
}

// empty reports whether no key can be in the range.
func (k watchKind) empty() bool {
	return k.end != "" && k.end != "\x00" && k.key >= k.end
}
