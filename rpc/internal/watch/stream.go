package watch

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/conclavehq/conclave/internal/net/budget"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

const (
	// maxWatches is the maximum number of watches of a stream.
	maxWatches = 128 << 10
	// maxOwed bounds the unprocessed bytes of a watch. Beyond it, the watch gets nothing;
	// below resumeOwed it continues, from disk if the feed has moved on.
	maxOwed    = 1 << 20
	resumeOwed = maxOwed / 2
)

// pipe is one open stream of watches.
//
//	reader ─▶ watches ─▶ cohorts, each with a feed.Watcher ─▶ newsbox ─▶ writer
//
// Watches of the same keys with the same options form a cohort: one goroutine, one encoding
// and one message for all of them. Watches that begin at different revisions are cohorts of
// their own until they have caught up; then they join the one that already had.
type pipe struct {
	*Server
	stream Stream
	ctx    context.Context // of all cohorts
	out    newsbox
	work   sync.WaitGroup

	mu      sync.Mutex // protects what follows, and the cohorts
	closing bool
	watches map[uint64]*watch
	leads   feed.Leads[kind, *cohort]
}

// watch is one watch of a stream. pipe.mu protects it.
type watch struct {
	id   uint64
	req  *conclavev1.WatchRequest
	owed uint64
	// cohort is nil while the watch waits for its caller to catch up.
	cohort *cohort
	slot   int // in the cohort
	// known is a revision up to which the watch got every change. Its cohort may have
	// moved on.
	known int64
	// greeted reports whether the watch knows its first revision, or will learn it from
	// its first cohort.
	greeted bool
	ended   func(error)
}

// Serve serves one stream of watches until the client ends it or ctx is done.
func (s *Server) Serve(ctx context.Context, stream Stream) error {
	if err := budget.AccountOf(ctx).Stream(budget.Namespace(""), budget.TaskBytes); err != nil { // it has further goroutines
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	p := newPipe(ctx, s, stream)
	if err := stream.Send(&conclavev1.WatchManyResponse{}); err != nil {
		return err
	}
	var writing sync.WaitGroup
	writing.Go(func() {
		if err := p.out.write(stream.Send); err != nil {
			cancel(err)
		}
	})
	read := make(chan error, 1)
	go func() { read <- p.read() }() // ends with the stream at the latest

	var err error
	select {
	case err = <-read:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	p.finish(cancel, err)
	writing.Wait()
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func newPipe(ctx context.Context, s *Server, stream Stream) *pipe {
	p := &pipe{
		Server: s, stream: stream, ctx: ctx,
		watches: make(map[uint64]*watch), leads: make(feed.Leads[kind, *cohort]),
	}
	p.out.init()
	return p
}

// finish ends all watches.
func (p *pipe) finish(cancel context.CancelCauseFunc, err error) {
	p.mu.Lock()
	p.closing = true
	p.mu.Unlock()
	cancel(err)
	p.out.close()
	p.work.Wait()
	for _, w := range p.watches {
		w.ended(nil)
	}
}

// read receives messages until the stream ends.
func (p *pipe) read() error {
	for {
		request, err := p.stream.Receive()
		if err != nil {
			return err
		}
		if err := p.take(request.GetCalls()); err != nil {
			return err
		}
	}
}
