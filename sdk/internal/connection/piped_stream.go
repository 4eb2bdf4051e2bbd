package connection

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// ackAfter is the cost of the messages that a stream acknowledges together. The node pauses at four times that.
const ackAfter = 64 << 10

// pipedStream has the messages of a call that is a stream.
type pipedStream struct {
	// arrived holds a token when there may be messages.
	arrived chan struct{}
	// messages is protected by pipeline.mu.
	messages []*conclavev1.Reply
	// processed is the cost of those that were taken but not acknowledged.
	processed uint64
}

func (s *pipedStream) addLocked(message *conclavev1.Reply) {
	s.messages = append(s.messages, message)
	select {
	case s.arrived <- struct{}{}:
	default:
	}
}

// nextMessage waits for a message of a stream. It returns nil at the end, or with an error.
func (p *pipeline) nextMessage(ctx context.Context, c *pipedCall) (*conclavev1.Reply, error) {
	for s := c.stream; ; {
		p.mu.Lock()
		if len(s.messages) > 0 {
			message := s.messages[0]
			s.messages, s.processed = s.messages[1:], s.processed+message.GetCost()
			if s.processed >= ackAfter && c.state == callSent {
				p.acks, s.processed = append(p.acks, &conclavev1.Call{CallId: c.wire.CallId, Done: s.processed}), 0
				p.signal()
			}
			p.mu.Unlock()
			return message, nil
		}
		over := c.state == callOver
		p.mu.Unlock()
		if over {
			return nil, c.outcome(new(wire.Encoded))
		}
		select {
		case <-s.arrived:
		case <-c.done:
		case <-ctx.Done():
			return nil, ended(ctx)
		}
	}
}

// Losses is the loss stream of a session. It shares a pipeline, because a connection of its own would double
// what an idle client costs the node. Where that does not work, it is a separate request.
type Losses struct {
	ctx context.Context
	// alone has the connections for a separate request.
	alone *Services
	req   *conclavev1.WatchLeaseRequest

	pipeline *pipeline // either these two
	call     *pipedCall
	own      wire.Stream[*conclavev1.WatchLeaseResponse] // or this is set

	message *conclavev1.WatchLeaseResponse
	err     error
}

// Losses opens the loss stream of a session, which ends with ctx. It uses alone if it needs a separate request.
func (s *Services) Losses(ctx context.Context, alone *Services, req *conclavev1.WatchLeaseRequest) (*Losses, error) {
	l := &Losses{ctx: ctx, alone: alone, req: req}
	if s.pipeline.Load() == nil {
		return l, l.openOwn()
	}
	encoded, err := wire.Append(nil, req)
	if err != nil {
		return nil, connect.NewError(connect.CodeInternal, err)
	}
	p, c := s.current(), &pipedCall{done: make(chan struct{}, 1), stream: &pipedStream{arrived: make(chan struct{}, 1)}}
	c.wire.Request, c.wire.Procedure = encoded, conclavev1.Procedure_PROCEDURE_LEASE_WATCH_LEASE
	if _, ok := p.enqueue(c); !ok {
		return l, l.openOwn()
	}
	l.pipeline, l.call = p, c
	context.AfterFunc(ctx, func() { p.forget(c) })
	return l, nil
}

func (l *Losses) openOwn() (err error) {
	l.call = nil
	l.own, err = l.alone.WatchLease(l.ctx, l.req)
	return err
}

// Receive waits for the next message. It returns false when the stream has ended.
func (l *Losses) Receive() bool {
	if l.call == nil {
		received := l.own.Receive()
		if l.err = l.own.Err(); received {
			l.message = l.own.Msg()
		}
		return received
	}
	reply, err := l.pipeline.nextMessage(l.ctx, l.call)
	switch {
	case reply != nil:
		l.message = new(conclavev1.WatchLeaseResponse)
		if err = l.message.UnmarshalVT(reply.GetResponse()); err == nil {
			return true
		}
		err = connect.NewError(connect.CodeInternal, err)
	case errors.Is(err, errAlone):
		if err = l.openOwn(); err == nil {
			return l.Receive()
		}
	case unauthenticated(err):
		l.pipeline.reject()
	case err != nil && l.ctx.Err() == nil && l.pipeline.retired.Load():
		err = &Refusal{Message: "the stream's connection was replaced", Info: &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_RESYNC}}
	}
	l.err = err
	return false
}

// Msg returns the last message that Receive waited for.
func (l *Losses) Msg() *conclavev1.WatchLeaseResponse { return l.message }

// Err returns the reason why the stream ended.
func (l *Losses) Err() error { return l.err }
