package connection

import (
	"context"
	"errors"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// callState is the state of a call in a pipeline.
type callState byte

const (
	callQueued    callState = iota
	callSent                // sent, but not answered
	callOver                // done has a token, or gets one soon
	callForgotten           // given up while it was queued or sent
)

// pipedCall is a call in a pipeline.
type pipedCall struct {
	wire conclavev1.Call
	// done gets a token when reply or err is set.
	done  chan struct{}
	reply *conclavev1.Reply
	err   error

	state callState // protected by pipeline.mu
	// repeats is set if the call would take effect again when it is sent again.
	repeats bool

	// stream is set if the call has more than one reply.
	stream *pipedStream

	timer *time.Timer // nil until a call needs it
}

// maxKeptRequest is the size of the largest buffer that is kept for reuse.
const maxKeptRequest = 4 << 10

// newCall reuses a finished call, or allocates one.
func (p *pipeline) newCall() *pipedCall {
	if c, ok := p.free.Get().(*pipedCall); ok {
		return c
	}
	return &pipedCall{done: make(chan struct{}, 1)}
}

// release makes a finished call available for reuse.
func (p *pipeline) release(c *pipedCall) {
	buffer := c.wire.Request[:0]
	if cap(buffer) > maxKeptRequest {
		buffer = nil
	}
	c.wire.Reset()
	c.wire.Request = buffer
	c.reply, c.err, c.state = nil, nil, callQueued
	p.free.Put(c)
}

// call makes a call, which repeats its effect if it is sent again, or does not. errAlone means
// that it was not sent and must be a separate request.
func (p *pipeline) call(ctx context.Context, procedure conclavev1.Procedure, repeats bool, req, res wire.Message) error {
	if req.SizeVT() > maxPipedRequest {
		return errAlone
	}
	c := p.newCall()
	encoded, err := wire.Append(c.wire.Request, req)
	if err != nil {
		return connect.NewError(connect.CodeInternal, err)
	}
	c.wire.Request, c.wire.Procedure, c.wire.TimeoutMs, c.repeats = encoded, procedure, timeoutMillis(ctx), repeats
	own, ok := p.enqueue(c)
	if !ok {
		p.release(c)
		return errAlone
	}
	if own != nil {
		err = p.receiveOwn(ctx, own, c)
	} else {
		err = c.wait(ctx)
	}
	if err != nil {
		switch p.forget(c) {
		case callQueued:
			return &Failure{Message: "timed out connecting", Err: ErrUnsent}
		case callSent:
			return err
		}
		<-c.done // it ended at the same moment
	}
	err = c.outcome(res)
	p.release(c)
	return err
}

// wait waits for the end of the call. It returns an error if ctx ends first.
func (c *pipedCall) wait(ctx context.Context) error {
	var over <-chan time.Time
	if bounded, ok := ctx.(*boundedContext); ok {
		left := time.Until(bounded.until)
		if c.timer == nil {
			c.timer = time.NewTimer(left)
		} else {
			c.timer.Reset(left)
		}
		defer c.timer.Stop()
		over = c.timer.C
	}
	select {
	case <-c.done:
		return nil
	case <-over:
		return connect.NewError(connect.CodeDeadlineExceeded, context.DeadlineExceeded)
	case <-ctx.Done():
		return ended(ctx)
	}
}

// forget gives up a call unless it has ended, and returns its previous state.
func (p *pipeline) forget(c *pipedCall) callState {
	p.mu.Lock()
	defer p.mu.Unlock()
	was := c.state
	switch was {
	case callOver:
		return was
	case callSent:
		delete(p.sent, c.wire.CallId)
		if p.open != nil {
			p.open.forgotten[c.wire.CallId] = len(c.wire.Request)
		}
		p.cancels = append(p.cancels, c.wire.CallId)
		p.signal()
	}
	c.state = callForgotten
	return was
}

// outcome returns the result of a call that has ended.
func (c *pipedCall) outcome(res wire.Message) error {
	switch {
	case c.err != nil:
		return c.err
	case c.reply.GetError() == nil:
		if err := res.UnmarshalVT(c.reply.GetResponse()); err != nil {
			return connect.NewError(connect.CodeInternal, err)
		}
		return nil
	}
	return refusal(c.reply.GetError())
}

// ended returns the error that a unary call returns when its context is done.
func ended(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return connect.NewError(connect.CodeDeadlineExceeded, ctx.Err())
	}
	return connect.NewError(connect.CodeCanceled, ctx.Err())
}

// boundedContext is a context with a deadline that has no timer: those who wait
// on the context watch the deadline themselves. A context with a timer would cost
// as much as the rest of a piped call.
type boundedContext struct {
	context.Context
	until time.Time
}

// Deadline implements context.Context.
func (c *boundedContext) Deadline() (time.Time, bool) {
	if deadline, ok := c.Context.Deadline(); ok && deadline.Before(c.until) {
		return deadline, true
	}
	return c.until, true
}

// timeoutMillis returns the time until the deadline of ctx, 0 if it has none.
func timeoutMillis(ctx context.Context) uint32 {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	left := time.Until(deadline) + time.Millisecond - 1
	return uint32(min(max(left.Milliseconds(), 1), 1<<31))
}
