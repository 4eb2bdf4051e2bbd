package pipeline

import (
	"bytes"
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/budget"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/edge"
)

// stand waits for the grant of a position in a wait queue, in a goroutine of its own. The position
// outlives the call (promise R4).
func (p *pipe) stand(began time.Time, call openCall, ticket int64, result *logv1.Result) {
	p.load.removeWaiting(call)
	account := p.Budget.Account(nil, budget.TaskBytes)
	account.Carry((call.size-budget.CallBytes)/2, call.share())
	account.Exempt()
	p.work.Go(func() {
		defer account.Close()
		ctx, done := p.waiting(began, call, account)
		defer done()
		end, err := p.Await(ctx, call.where, call.change.Proposal(call.where), ticket, result)
		var response proto.Message
		if err == nil {
			response = call.change.Granted(result, end)
		} else if optional, ok := call.change.(Optional); ok {
			if response = optional.Ungranted(err); response != nil {
				err = nil
			}
		}
		p.answer(began, call, response, err)
	})
}

// alone carries out a call that is not grouped, in a goroutine of its own.
func (p *pipe) alone(began time.Time, call openCall, request []byte) {
	account := p.Budget.Account(nil, budget.TaskBytes)
	if call.procedure.Waits {
		p.load.removeWaiting(call)
		request = bytes.Clone(request)
		if err := account.Admit(len(request), func() string { return call.procedure.share(request) }, false); err != nil {
			p.answer(began, call, nil, err)
			return
		}
	}
	p.work.Go(func() {
		defer account.Close()
		ctx, done := p.waiting(began, call, account)
		defer done()
		response, err := p.protected(ctx, call.procedure, request)
		p.answer(began, call, response, err)
	})
}

// protected runs a call and turns a panic into an error.
func (p *pipe) protected(ctx context.Context, procedure *Procedure, request []byte) (response proto.Message, err error) {
	defer func() { err = apierror.Recovered(recover(), err) }()
	return procedure.Call(ctx, request)
}

// answer answers one call. Waiting calls no longer count as load.
func (p *pipe) answer(began time.Time, call openCall, response proto.Message, err error) {
	answers := p.answers(began, 1)
	if err != nil {
		answers.fail(call.procedure, call.id, call.size, err)
	} else {
		answers.add(call.procedure, call.id, call.size, response, budget.Hold{})
	}
	if call.procedure.Waits {
		answers.calls, answers.size = 0, 0
	}
	p.put(answers)
}

// waiting returns the context of a call that may take long. It is done when the client
// cancels the call, shortly before its timeout, and when the node drains.
func (p *pipe) waiting(began time.Time, call openCall, account *budget.Account) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancel(budget.WithAccount(p.waitCtx, account))
	stop := cancel
	if call.timeout > 0 {
		ctx, stop = context.WithDeadline(ctx, began.Add(edge.LeavingTime(call.timeout)))
	}
	if !call.procedure.Waits {
		return ctx, func() { stop(); cancel() }
	}
	p.open.arm(call.id, cancel)
	return ctx, func() {
		stop()
		cancel()
		p.open.remove(call.id)
	}
}

// openWaits are the calls of a stream that can be canceled.
type openWaits struct {
	mu sync.Mutex
	// open has the cancel function of each call, nil until it begins to wait.
	open map[uint64]context.CancelFunc
}

func (w *openWaits) add(id uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open == nil {
		w.open = make(map[uint64]context.CancelFunc)
	}
	w.open[id] = nil
}

// arm sets the cancel function of a call, and calls it if the call was already canceled.
func (w *openWaits) arm(id uint64, cancel context.CancelFunc) {
	w.mu.Lock()
	_, open := w.open[id]
	if open {
		w.open[id] = cancel
	}
	w.mu.Unlock()
	if !open {
		cancel()
	}
}

// cancel cancels a call if it can be canceled.
func (w *openWaits) cancel(id uint64) {
	w.mu.Lock()
	cancel := w.open[id]
	delete(w.open, id)
	w.mu.Unlock()
	if cancel != nil {
		cancel()
	}
}

func (w *openWaits) remove(id uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.open, id)
}
