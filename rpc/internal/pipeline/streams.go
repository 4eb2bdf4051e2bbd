package pipeline

import (
	"bytes"
	"context"
	"errors"
	"math"
	"runtime"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/budget"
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

// follow serves a call that is a stream, in a goroutine of its own.
func (p *pipe) follow(began time.Time, call openCall, request []byte) {
	p.load.removeWaiting(call)
	ended := p.Edge.StreamBegan(call.procedure.Path)
	end := func(err error) {
		var failure *conclavev1.CallError
		if err != nil {
			if errors.Is(err, apierror.ErrSlow) { // behind a load balancer, only a new connection reaches another node
				p.sendAway(slowError{})
			}
			f := p.Edge.Explain(call.procedure.Path, err)
			failure, err = f.CallError(), apierror.Connect(f)
		}
		ended(err)
		p.put(&answers{replies: []conclavev1.Reply{{CallId: call.id, Error: failure}}, bytes: messageCost, smallBytes: messageCost})
	}
	account := p.Budget.Account(nil, budget.TaskBytes)
	if err := account.Stream(call.procedure.share(request), 2*len(request)); err != nil {
		p.open.remove(call.id)
		end(err)
		return
	}
	request = bytes.Clone(request) // it outlives the message
	p.work.Go(func() { end(p.relay(began, call, request, account)) })
}

// relay sends the messages of a stream until it ends, and closes its account.
func (p *pipe) relay(began time.Time, call openCall, request []byte, account *budget.Account) (err error) {
	defer account.Close()
	defer func() { err = apierror.Recovered(recover(), err) }()
	ctx, done := p.waiting(began, call, account)
	defer done()
	w := &window{changed: make(chan struct{}, 1)}
	p.windows.Store(call.id, w)
	defer p.windows.Delete(call.id)
	account.Pause = func(ctx context.Context) error {
		p.out.awaitRoom()
		return w.await(ctx)
	}
	return call.procedure.Stream(ctx, request, func(message proto.Message) error { return p.tell(ctx, call.id, w, account, message) })
}

// tell sends a message of a stream. If the account holds memory for it, it waits until it is sent.
func (p *pipe) tell(ctx context.Context, id uint64, w *window, account *budget.Account, message proto.Message) error {
	held := account.Holds()
	if held && w.unprocessed.Load() >= windowBytes { // the memory is in use until the client catches up
		stalled, cut := context.WithCancelCause(ctx)
		defer cut(nil)
		transfer := p.Budget.Transfer(func() { cut(budget.ErrOverloaded) })
		transfer.Begin()
		err := w.await(stalled)
		if transfer.Close(); err != nil {
			return err
		}
	}
	if err := account.Pause(ctx); err != nil {
		return err
	}
	encoded, err := p.encode(message)
	if err != nil {
		return err
	}
	cost := len(encoded) + messageCost
	w.unprocessed.Add(int64(cost))
	a := &answers{replies: []conclavev1.Reply{{CallId: id, Response: encoded, More: true, Cost: uint64(cost)}}, bytes: cost}
	if !held {
		a.smallBytes = cost
		p.put(a)
		return nil
	}
	a.sent = make(chan struct{})
	p.put(a)
	<-a.sent
	runtime.KeepAlive(message) // other streams may share it meanwhile
	return nil
}
