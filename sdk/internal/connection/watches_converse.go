package connection

import (
	"context"
	"runtime"
	"slices"
	"time"

	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// converse opens a stream and uses it until it breaks.
func (p *Watches[Update]) converse() {
	ctx, end := context.WithCancelCause(p.owner.ctx)
	cancel := func() { end(nil) }
	defer cancel()
	p.mu.Lock()
	p.end = end
	p.mu.Unlock()
	token := p.owner.token.Load()
	stream, err := p.client.WatchMany(ctx)
	if err == nil {
		err = stream.Send(nil) // only the headers
	}
	if err != nil {
		p.unopened(ctx, err)
		return
	}
	greeted, over := make(chan struct{}), make(chan error, 1)
	go func() {
		over <- p.receive(stream, token, greeted)
		cancel() // ends transmit
	}()
	timeout := time.NewTimer(p.owner.cfg.DialTimeout)
	defer timeout.Stop()
	fate := func(err error) { p.unopened(ctx, err) }
	select {
	case <-greeted:
		p.transmit(ctx, stream)
		fate = p.fail
	case <-ctx.Done():
	case <-timeout.C:
	}
	cancel()
	_ = stream.CloseRequest() // otherwise the transport does not notice the cancel
	err = <-over
	_ = stream.CloseResponse()
	fate(err)
}

// unopened ends the watches of a stream without a greeting, as in pipeline.
func (p *Watches[Update]) unopened(ctx context.Context, err error) {
	switch {
	case context.Cause(ctx) == errReconnect:
		p.fail(errReconnect)
	case p.owner.ctx.Err() != nil, p.owner.cfg.Unreachable(err):
		p.fail(err)
	default:
		p.mu.Lock()
		p.unary = time.Now().Add(unaryFor)
		p.mu.Unlock()
		p.fail(errAlone)
	}
}

// transmit sends the queued calls until the stream ends.
func (p *Watches[Update]) transmit(ctx context.Context, stream *watchManyStream) {
	for {
		p.mu.Lock()
		calls := p.queue
		p.queue = nil
		p.mu.Unlock()
		for part := range slices.Chunk(calls, maxWatchCalls) {
			if stream.Send(&conclavev1.WatchManyRequest{Calls: part}) != nil {
				return
			}
		}
		select {
		case <-p.wake:
		case <-ctx.Done():
			return
		}
		runtime.Gosched() // as in pipeline.send
	}
}

// receive passes updates to the watches until the stream ends. The first message is
// the greeting. It ends a stream that needs another token than its own, which may be nil.
func (p *Watches[Update]) receive(stream *watchManyStream, token *string, greeted chan<- struct{}) error {
	if _, err := stream.Receive(); err != nil {
		return err
	}
	close(greeted)
	for {
		response, err := stream.Receive()
		if err != nil {
			return err
		}
		if urls := response.GetLeaderUrls(); len(urls) > 0 {
			p.led(urls)
		}
		for _, item := range response.GetNews() {
			if item.GetError() != nil {
				if err := refusal(item.GetError()); unauthenticated(err) {
					if p.owner.cfg.StrictTokens && token != p.owner.token.Load() { // another login is not needed, and could fail
						return &Refusal{Message: "the stream's token was replaced", Info: &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_RESYNC}}
					}
					return err
				}
				if token == nil && p.owner.token.Load() != nil {
					return &Failure{Message: "the stream was opened before the login", Err: ErrUnsent}
				}
			}
			if err := p.handOut(item); err != nil {
				return err
			}
		}
	}
}

// handOut passes one update to its watches.
func (p *Watches[Update]) handOut(item *conclavev1.WatchNews) error {
	var update *shared[Update]
	var end error
	if item.GetError() != nil {
		end = refusal(item.GetError())
	} else {
		var res conclavev1.WatchResponse
		if err := res.UnmarshalVT(item.GetResponse()); err != nil {
			return connect.NewError(connect.CodeInternal, err)
		}
		update = &shared[Update]{p.decode(&res), item.GetCost()}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range item.GetWatchIds() {
		w := p.watches[id]
		if w == nil {
			continue // it was canceled
		}
		if end != nil {
			delete(p.watches, id)
		}
		w.put(update, end)
	}
	return nil
}
