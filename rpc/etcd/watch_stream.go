package etcd

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/budget"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// invalidWatch is the ID in responses about no watch, or about all.
const invalidWatch = -1

// etcd's reasons for refusing a watch.
var (
	reasonNegative  = rpctypes.ErrCompacted.Error()
	reasonEmpty     = "mvcc: watcher range is empty"
	reasonDuplicate = "mvcc: duplicate watch ID provided on the WatchStream"
)

// watchStream is one open stream of watches.
//
//	receiver ─▶ requests ─┐
//	feed ─▶ ready sources ─┼─▶ run ─▶ the client
//	          the progress ┘
//
// One goroutine, the one of run, uses all of it but ready. While it sends to a
// client that does not read, changes wait in the feed's bounded buffers, and
// then on disk.
type watchStream struct {
	*Server
	where api.Namespace
	// open begins to watch keys for the caller of the stream.
	open func(feed.WatchRequest) (*feed.Watcher, error)
	send func(*pb.WatchResponse) error
	// account holds memory for the changes that are being sent. share names the caller in the budget.
	account *budget.Account
	share   string
	ready   readySources

	watches map[int64]*watch
	nextID  int64
	// told is the revision of the latest change that any watch got.
	told    int64
	sources map[*source]struct{}
	leads   feed.Leads[watchKind, *source]
}

// watch is one watch of a stream.
type watch struct {
	id    int64
	claim budget.Claim
	// least is the lowest revision that it may get as progress: the maximum of the
	// requested one and the one in its creation response.
	least int64
	// source is nil if a compaction ended the watch. Its ID can be reused once the
	// client has canceled it.
	source *source
	slot   int // in the source
	// from is the first revision that it gets. Its source may have earlier ones for
	// others.
	from     int64
	fragment bool
	// notify makes the watch get its progress if it has been idle since quiet was set.
	notify, quiet bool
}

func newWatchStream(ctx context.Context, s *Server, where api.Namespace, send func(*pb.WatchResponse) error) *watchStream {
	return &watchStream{
		Server: s,
		where:  where,
		open: func(req feed.WatchRequest) (*feed.Watcher, error) {
			watcher, err := s.cluster.Watch(ctx, where.Shard, req)
			if err == nil {
				watcher.Charge(ctx)
			}
			return watcher, err
		},
		send: func(res *pb.WatchResponse) error {
			if err := send(res); err != nil {
				return brokenStream{err}
			}
			return nil
		},
		account: budget.AccountOf(ctx),
		share:   s.shareOf(ctx),
		ready:   readySources{wake: make(chan struct{}, 1)},
		watches: make(map[int64]*watch),
		sources: make(map[*source]struct{}),
		leads:   make(feed.Leads[watchKind, *source]),
	}
}

func (w *watchStream) close() {
	for src := range w.sources {
		src.watcher.Close()
	}
	for _, one := range w.watches {
		one.claim.Release()
	}
}

// create begins a watch, and confirms it before its first event.
func (w *watchStream) create(ctx context.Context, req *pb.WatchCreateRequest) error {
	kind := kindOf(req)
	id := req.GetWatchId()
	switch {
	case req.GetStartRevision() < 0:
		return w.refuse(ctx, reasonNegative)
	case kind.empty():
		return w.refuse(ctx, reasonEmpty)
	case id != 0 && w.watches[id] != nil:
		return w.refuse(ctx, reasonDuplicate)
	case id == 0: // choose one
		for w.watches[w.nextID] != nil {
			w.nextID++
		}
		id = w.nextID
		w.nextID++
	}
	// As etcd does it, "now" is what this node has applied. It may be behind what
	// the client has seen on another node, whose later changes are told then:
	// more than was asked for, and never less. A read from the cluster would be
	// exact, and would make a watch wait for the others.
	src, err := w.begin(kind, req.GetStartRevision())
	if denied, ok := errors.AsType[*api.RefusedError](err); ok {
		if denied.Refusal.GetReason() == logv1.Reason_REASON_STALE_RIGHTS { // clients reopen a stream, but not a canceled watch
			return refused(denied.Refusal)
		}
		return w.refuse(ctx, refused(denied.Refusal).Error())
	}
	if err != nil {
		return err
	}
	claim, err := w.config.Budget.Watch(len(kind.key)+len(kind.end), w.share)
	if err != nil {
		w.drop(src)
		return w.refuse(ctx, rpctypes.ErrTooManyRequests.Error())
	}
	one := &watch{
		id: id, claim: claim, least: max(req.GetStartRevision(), src.watcher.Began()), fragment: req.GetFragment(),
		notify: req.GetProgressNotify(), quiet: true,
	}
	w.watches[id] = one
	src.add(one)
	w.ready.add(src)
	return w.send(&pb.WatchResponse{
		Header: w.header(w.where.Shard, src.watcher.Began()), WatchId: id, Created: true,
	})
}

// refuse responds that a watch was not created.
func (w *watchStream) refuse(ctx context.Context, reason string) error {
	header, err := w.now(ctx)
	if err != nil {
		return err
	}
	return w.send(&pb.WatchResponse{
		Header: header, WatchId: invalidWatch, Created: true, Canceled: true, CancelReason: reason,
	})
}

// cancel ends a watch. One that does not exist is ignored.
func (w *watchStream) cancel(ctx context.Context, id int64) error {
	one := w.watches[id]
	if one == nil {
		return nil
	}
	delete(w.watches, id)
	one.claim.Release()
	if src := one.source; src != nil {
		if src.remove(one); len(src.members) == 0 {
			w.drop(src)
		}
	}
	header, err := w.now(ctx)
	if err != nil {
		return err
	}
	return w.send(&pb.WatchResponse{Header: header, WatchId: id, Canceled: true})
}

// now returns a header with the revision that this node has applied.
func (w *watchStream) now(ctx context.Context) (*pb.ResponseHeader, error) {
	if w.config.Rights.MayBeTenant(ctx) {
		return w.bareHeader(), nil
	}
	_, answer, err := w.ask(auth.Node(ctx), true, &queryv1.Query{Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}})
	return w.header(w.where.Shard, answer.GetRevision()), err
}
