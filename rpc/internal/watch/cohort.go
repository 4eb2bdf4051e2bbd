package watch

import (
	"context"
	"errors"
	"runtime"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// errDeserted is the cause of the end of a cohort without watches.
var errDeserted = errors.New("watch: no watchers are left")

// cohort is a group of watches of one stream that get the same messages. Only its own
// goroutine uses the watcher.
type cohort struct {
	pipe    *pipe
	start   beginning
	request *conclavev1.WatchRequest // of the first watch
	// greeted reports whether all watches know their first revision.
	greeted bool
	ctx     context.Context
	cancel  context.CancelCauseFunc
	watcher *feed.Watcher
	// taken gets a token once a message is sent. Until then, changes accumulate in
	// the subscription.
	taken chan struct{}

	// Protected by the pipe's mu:
	members []*watch
	ids     []uint64 // of the members; nil when they have changed
	seen    int64    // everything up to here is in the newsbox
}

func newCohort(p *pipe, req *conclavev1.WatchRequest, start int64) *cohort {
	c := &cohort{
		pipe: p, start: startOf(req, start), request: req, seen: max(start-1, 0),
		taken: make(chan struct{}, 1), greeted: true,
	}
	c.ctx, c.cancel = context.WithCancelCause(p.ctx)
	return c
}

// run serves the watches until they join another cohort or end.
func (c *cohort) run() {
	err := c.follow()
	c.cancel(nil)
	if err == nil || c.pipe.ctx.Err() != nil {
		return // the stream's end says why
	}
	if ids := c.end(err); len(ids) > 0 {
		c.pipe.out.add(c.pipe.failed(ids, err))
	}
}

func (c *cohort) follow() (err error) {
	defer func() { err = apierror.Recovered(recover(), err) }()
	account := c.pipe.Budget.Account(nil, budget.TaskBytes)
	defer account.Close()
	return c.pipe.Follow(budget.WithAccount(c.ctx, account), c.request, c.start.revision, c.read)
}

// read sends the watcher's changes to the watches.
func (c *cohort) read(ctx context.Context, namespace uint32, watcher *feed.Watcher) error {
	c.watcher = watcher
	watcher.AcceptParts()
	c.pipe.mu.Lock()
	c.start.id = namespace
	c.pipe.mu.Unlock()
	if !c.greeted {
		if err := c.greet(ctx, namespace); err != nil {
			return err
		}
	}
	for {
		joined, err := c.next(ctx)
		if joined || errors.Is(context.Cause(c.ctx), errDeserted) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// greet sends the first response: the history, and the revision after which no change is missed.
func (c *cohort) greet(ctx context.Context, namespace uint32) error {
	if c.pipe.Hint != nil {
		c.pipe.out.hint(c.pipe.Hint(ctx, c.request.GetNamespace()))
	}
	first := &conclavev1.WatchResponse{Revision: c.watcher.Progress()}
	if c.pipe.HistoryID != nil {
		first.HistoryId = c.pipe.HistoryID(namespace)
	}
	ids := c.recipients(first.Revision)
	if len(ids) == 0 {
		return errDeserted
	}
	return c.send(ctx, ids, first)
}

// next sends the next changes, or joins another cohort.
func (c *cohort) next(ctx context.Context) (joined bool, err error) {
	batch, caughtUp, err := c.watcher.CatchUp()
	if err != nil {
		return false, err
	}
	if caughtUp && c.join() {
		return true, nil
	}
	if len(batch.Events) == 0 {
		var quiet bool
		batch, quiet, err = c.watcher.NextWithin(ctx, c.start.every)
		if err != nil {
			return false, err
		}
		if quiet {
			return false, c.tell(ctx, feed.WatchBatch{Revision: c.watcher.Progress()})
		}
	}
	if batch.Partial {
		return false, c.tellParts(ctx, batch)
	}
	for len(batch.Events) > 0 {
		var page feed.WatchBatch
		page, batch = batch.Page()
		if err := c.tell(ctx, page); err != nil {
			return false, err
		}
	}
	return false, nil
}

// tell adds complete revisions to the newsbox, in parts if they are large.
func (c *cohort) tell(ctx context.Context, page feed.WatchBatch) error {
	ids := c.recipients(page.Revision)
	if len(ids) == 0 {
		return errDeserted
	}
	if feed.Fitting(page.Events) == len(page.Events) { // nothing, or one message
		return c.send(ctx, ids, c.pipe.encodings.page(c.start.kind, page))
	}
	return c.pack(ctx, ids, page)
}

// tellParts adds a large revision to the newsbox as it is read. All parts have the same recipients.
func (c *cohort) tellParts(ctx context.Context, first feed.WatchBatch) error {
	ids := c.recipients(first.Revision + 1)
	if len(ids) == 0 {
		return errDeserted
	}
	return c.watcher.Parts(first, func(part feed.WatchBatch) error { return c.pack(ctx, ids, part) })
}

// pack sends changes in as many messages as they need.
func (c *cohort) pack(ctx context.Context, ids []uint64, page feed.WatchBatch) error {
	return Pack(page, func(m *conclavev1.WatchResponse) error { return c.send(ctx, ids, m) })
}

// send adds a message to the newsbox and waits until it is sent.
func (c *cohort) send(ctx context.Context, ids []uint64, message proto.Message) error {
	defer runtime.KeepAlive(message) // other streams may share it meanwhile
	encoded, err := wire.Encode(message)
	if err != nil {
		return err
	}
	news := &conclavev1.WatchNews{WatchIds: ids, Response: encoded, Cost: uint64(len(encoded))}
	c.charge(ids, news.GetCost())
	if !c.pipe.out.put(news, c.taken) {
		return context.Cause(c.pipe.ctx)
	}
	select {
	case <-c.taken:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
