package pipeline

import (
	"bytes"
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
)

const (
	// windowBytes is the cost of the unprocessed messages at which a stream pauses.
	windowBytes = 256 << 10
	// messageCost is added to the size of each message, so that empty ones count too.
	messageCost = 64
)

// slowError ends a pipeline with watches at a slow node.
type slowError struct{}

func (slowError) Error() string   { return apierror.ErrSlow.Error() }
func (slowError) Unwrap() []error { return []error{apierror.ErrSlow, apierror.ErrDraining} }

// window pauses a stream whose reader is slow, so that the client can keep reading the connection.
type window struct {
	unprocessed atomic.Int64
	changed     chan struct{}
}

// await waits until the stream may send.
func (w *window) await(ctx context.Context) error {
	for w.unprocessed.Load() >= windowBytes {
		select {
		case <-w.changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// processed records that the caller has processed messages of a stream.
func (p *pipe) processed(id, cost uint64) {
	found, _ := p.windows.Load(id)
	if w, open := found.(*window); open {
		w.unprocessed.Add(-int64(min(cost, math.MaxInt32)))
		select {
		case w.changed <- struct{}{}:
		default:
		}
	}
}

// follow serves a call that is a stream, in a goroutine of its own. The procedure limits how many are open.
func (p *pipe) follow(began time.Time, call openCall, request []byte) {
	p.load.removeWaiting(call)
	request = bytes.Clone(request) // it outlives the message
	p.work.Go(func() {
		ended := p.Edge.StreamBegan(call.procedure.Path)
		var failure *conclavev1.CallError
		var counted error
		if err := p.relay(began, call, request); err != nil {
			if errors.Is(err, apierror.ErrSlow) { // behind a load balancer, only a new connection reaches another node
				p.sendAway(slowError{})
			}
			f := p.Edge.Explain(call.procedure.Path, err)
			failure, counted = f.CallError(), apierror.Connect(f)
		}
		ended(counted)
		p.put(&answers{replies: []conclavev1.Reply{{CallId: call.id, Error: failure}}, bytes: messageCost})
	})
}

// relay sends the messages of a stream until it ends.
func (p *pipe) relay(began time.Time, call openCall, request []byte) (err error) {
	defer func() { err = apierror.Recovered(recover(), err) }()
	ctx, done := p.waiting(began, call)
	defer done()
	w := &window{changed: make(chan struct{}, 1)}
	p.windows.Store(call.id, w)
	defer p.windows.Delete(call.id)
	return call.procedure.Stream(ctx, request, func(message proto.Message) error {
		if err := w.await(ctx); err != nil {
			return err
		}
		encoded, err := p.encode(message)
		if err != nil {
			return err
		}
		cost := len(encoded) + messageCost
		w.unprocessed.Add(int64(cost))
		p.put(&answers{replies: []conclavev1.Reply{{CallId: call.id, Response: encoded, More: true, Cost: uint64(cost)}}, bytes: cost})
		return nil
	})
}
