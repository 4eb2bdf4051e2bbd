package reader

import (
	"errors"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// history is the feed.PartHistory of a route.
type history struct{ route *route }

// Head implements feed.History.
func (h history) Head(namespace uint32) (int64, error) {
	part, err := h.read(&peerv1.HistoryRequest{NamespaceId: namespace, HeadOnly: true}, func(local feed.PartHistory) (part feed.Changes, err error) {
		part.Head, err = local.Head(namespace)
		return part, err
	})
	return part.Head, err
}

// Changes implements feed.History.
func (h history) Changes(req feed.WatchRequest, from int64) (feed.Changes, error) {
	return h.read(historyRequest(req, from), func(local feed.PartHistory) (feed.Changes, error) { return local.Changes(req, from) })
}

// ChangesInParts implements feed.PartHistory.
func (h history) ChangesInParts(req feed.WatchRequest, from int64, number uint32) (feed.Changes, error) {
	request := historyRequest(req, from)
	request.InParts, request.Number = true, number
	return h.read(request, func(local feed.PartHistory) (feed.Changes, error) { return local.ChangesInParts(req, from, number) })
}

func historyRequest(req feed.WatchRequest, from int64) *peerv1.HistoryRequest {
	return &peerv1.HistoryRequest{NamespaceId: req.Namespace, Key: req.Key, RangeEnd: req.RangeEnd, Previous: req.PrevKV, FromRevision: from}
}

// read reads from the local replica with readLocal, or sends a request to another node.
func (h history) read(req *peerv1.HistoryRequest, readLocal func(feed.PartHistory) (feed.Changes, error)) (feed.Changes, error) {
	t := h.route
	ctx := t.reader.stopping
	if local := t.local.Load(); local != nil {
		if part, err := h.readCaughtUp(local, readLocal); err == nil || !t.lost(ctx, local) {
			return part, err
		}
	}
	response, err := t.read(ctx, &peerv1.ReadRequest{ShardId: t.shard, Serializable: true, History: req}, nil)
	switch {
	case err == nil:
		return response.Changes()
	case errors.Is(err, errLocal):
		return h.read(req, readLocal)
	case errors.Is(err, api.ErrStopped):
		return feed.Changes{}, feed.ErrClosed
	case t.reader.catalog.Table().Deleted(t.shard):
		return feed.Changes{}, feed.ErrNamespaceDropped
	}
	return feed.Changes{}, err
}

// readCaughtUp reads from the local replica once it includes what other sources have returned. It is at or
// after the feed, but a remote read that overlapped its arrival can be later.
func (h history) readCaughtUp(local *replica.Replica, read func(feed.PartHistory) (feed.Changes, error)) (feed.Changes, error) {
	if index := h.route.including(api.ReadOptions{}).MinIndex; index > local.State().Applied() {
		ctx, cancel := api.WithDefaultTimeout(h.route.reader.stopping)
		defer cancel()
		if local.State().WaitApplied(ctx, index) != nil {
			if h.route.reader.stopping.Err() != nil {
				return feed.Changes{}, feed.ErrClosed
			}
			return feed.Changes{}, api.ErrUnavailable
		}
	}
	_, source := local.Feed()
	return read(source)
}
