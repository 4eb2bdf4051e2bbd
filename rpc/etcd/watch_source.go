package etcd

import (
	"errors"
	"sort"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// source reads changes for the watches of a stream that get the same ones.
type source struct {
	kind    watchKind
	watcher *feed.Watcher // nil when it is closed
	members []*watch
	queued  bool // guarded by readySources.mu
}

func (src *source) add(one *watch) {
	one.source, one.slot = src, len(src.members)
	src.members = append(src.members, one)
}

func (src *source) remove(one *watch) {
	last := len(src.members) - 1
	src.members[one.slot] = src.members[last]
	src.members[one.slot].slot = one.slot
	src.members[last] = nil
	src.members, one.source = src.members[:last], nil
}

// begin returns a source of the changes from a revision on, or from now on.
func (w *watchStream) begin(kind watchKind, start int64) (*source, error) {
	src := &source{kind: kind}
	var err error
	src.watcher, err = w.open(feed.WatchRequest{
		Namespace:     w.where.ID,
		Key:           []byte(kind.key),
		RangeEnd:      []byte(kind.end),
		StartRevision: start,
		PrevKV:        kind.prevKV,
		NoPut:         kind.noPut,
		NoDelete:      kind.noDelete,
		Ready:         func() { w.ready.add(src) },
	})
	if err != nil {
		return nil, err
	}
	src.watcher.AcceptParts()
	w.sources[src] = struct{}{}
	return src, nil
}

// drop ends a source without watches.
func (w *watchStream) drop(src *source) {
	w.leads.Leave(src.kind, src)
	delete(w.sources, src)
	src.watcher.Close()
	src.watcher = nil
}

// serve sends the next changes of a source to its watches.
func (w *watchStream) serve(src *source) error {
	if src.watcher == nil {
		return nil
	}
	defer w.account.Settle(0)
	batch, more, err := src.watcher.Poll()
	var encoded [][]byte
	if err == nil && batch.Partial {
		encoded, err = encodeParts(src.watcher, batch, w.account)
	}
	switch {
	case err != nil:
		return w.fail(src, err)
	case batch.Partial:
		err = w.deliverEncoded(src, batch.Revision+1, encoded)
	default:
		err = w.deliver(src, batch)
	}
	if err != nil {
		return err
	}
	if len(batch.Events) > 0 || len(encoded) > 0 {
		w.told = max(w.told, src.watcher.Seen())
	}
	if more {
		w.ready.add(src)
	} else if src.watcher.Wanted() == src.watcher.Seen()+1 { // else it begins in the future
		w.join(src)
	}
	return nil
}

// join hands the watches of a source over to the lead of their kind, if they may join it.
func (w *watchStream) join(src *source) {
	lead := w.leads.Join(src.kind, src, func(src *source) int64 { return src.watcher.Seen() })
	if lead == src {
		return
	}
	for _, one := range src.members {
		one.from = max(one.from, src.watcher.Wanted())
		lead.add(one)
	}
	src.members = nil
	w.drop(src)
}

// fail ends a source. Its watches end with it if the caller may not read on. If its next changes are compacted, so are its watches, except for
// those that do not need them: these begin again.
func (w *watchStream) fail(src *source, err error) error {
	if denied, ok := errors.AsType[*api.RefusedError](err); ok {
		return w.end(src, refused(denied.Refusal).Error())
	}
	compacted, ok := errors.AsType[*feed.CompactedError](err)
	if !ok {
		return err
	}
	members, wanted := src.members, src.watcher.Wanted()
	src.members = nil
	w.drop(src)
	for _, one := range members {
		if needs := max(one.from, wanted); needs >= compacted.Revision {
			again, err := w.begin(src.kind, needs)
			if err != nil {
				return err
			}
			again.add(one)
			w.ready.add(again)
			continue
		}
		one.source = nil
		if err := w.send(&pb.WatchResponse{
			Header: w.header(w.where.Shard, 0), WatchId: one.id, Canceled: true, CompactRevision: compacted.Revision,
		}); err != nil {
			return err
		}
	}
	return nil
}

// end ends the watches of a source for a reason.
func (w *watchStream) end(src *source, reason string) error {
	members := src.members
	src.members = nil
	w.drop(src)
	for _, one := range members {
		one.source = nil
		if err := w.send(&pb.WatchResponse{
			Header: w.header(w.where.Shard, 0), WatchId: one.id, Canceled: true, CancelReason: reason,
		}); err != nil {
			return err
		}
	}
	return nil
}

// deliver sends changes to the watches of a source.
func (w *watchStream) deliver(src *source, batch feed.WatchBatch) error {
	for len(batch.Events) > 0 {
		var page feed.WatchBatch
		page, batch = batch.Page()
		header, events := w.header(w.where.Shard, page.Revision), watchEvents(page.Events)
		for _, one := range src.members {
			own := since(events, one.from)
			if len(own) == 0 {
				continue
			}
			one.quiet = false
			res := &pb.WatchResponse{Header: header, WatchId: one.id, Events: own}
			send := w.send
			if one.fragment {
				send = w.sendFragments
			}
			if err := send(res); err != nil {
				return err
			}
		}
	}
	return nil
}

// since returns the events from a revision on.
func since(events []*mvccpb.Event, revision int64) []*mvccpb.Event {
	if events[0].GetKv().GetModRevision() >= revision {
		return events
	}
	return events[sort.Search(len(events), func(i int) bool { return events[i].GetKv().GetModRevision() >= revision }):]
}
