package pipeline

import (
	"cmp"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/budget"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
)

// read receives messages in turn with other readers, and carries them out. It ends with the
// stream, or when it is not needed.
func (p *pipe) read() {
	linger := time.NewTimer(readerLinger)
	for p.mayWait() && p.awaitTurn(linger) {
		calls, err := p.receive()
		for p.keepsTurn(calls) {
			calls, err = p.receive()
		}
		if calls == nil {
			close(p.over)
			p.end(err)
			return
		}
		// In this order, a reader that leaves either sees the turn, or is not counted.
		needed := p.readers.Load() == 0
		if p.turn <- struct{}{}; needed || p.readers.Load() == 0 && len(p.turn) > 0 {
			go p.read()
		}
		p.serveBeside(calls)
		p.work.Done()
		linger.Reset(readerLinger)
	}
}

// keepsTurn carries out or hands over the calls if that needs no other reader, and reports whether it has.
func (p *pipe) keepsTurn(calls []*conclavev1.Call) bool {
	switch {
	case p.brief(calls):
		p.serve(calls)
		p.work.Done()
	case len(calls) == 1 && calls[0].GetProcedure() == conclavev1.Procedure_PROCEDURE_LEASE_RENEW_LEASE: // its stream is mostly idle
		p.workers.run(p.Edge.Drains(), func() {
			defer p.work.Done()
			p.serveBeside(calls)
		})
	default:
		return false
	}
	return true
}

// serveBeside is serve while the stream is read. Each further message in progress counts with its goroutine.
func (p *pipe) serveBeside(calls []*conclavev1.Call) {
	defer p.serving.Add(-1)
	if p.serving.Add(1) > 1 {
		defer p.Budget.Calls.Force(budget.TaskBytes).Release()
	}
	p.serve(calls)
}

// awaitTurn reports whether a counted reader has got the turn before it has lingered for long.
func (p *pipe) awaitTurn(linger *time.Timer) bool {
	select {
	case <-p.turn:
		p.readers.Add(-1)
		return true
	case <-linger.C:
	case <-p.over:
	}
	p.readers.Add(-1)
	select {
	case <-p.turn:
		return true
	default:
		return false
	}
}

// brief reports whether the calls are a single one that is answered before another reader could
// take over. The stream is not read meanwhile.
func (p *pipe) brief(calls []*conclavev1.Call) bool {
	return len(calls) == 1 && p.procedures.find(calls[0].GetProcedure()).Brief && p.load.lone() && p.Cluster.Current()
}

// mayWait reports whether the reader should wait for its turn, and then counts it.
func (p *pipe) mayWait() bool {
	for {
		n := p.readers.Load()
		if n >= maxReaders {
			return false
		}
		if p.readers.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// receive receives messages until one has calls to carry out, for which it enters. It
// returns nil when the stream ends.
func (p *pipe) receive() ([]*conclavev1.Call, error) {
	for {
		p.out.awaitRoom()
		request, err := p.stream.Receive()
		if err != nil {
			return nil, err
		}
		if len(request.GetCalls()) == 0 {
			p.reassure()
			continue
		}
		if len(request.GetCalls()) > maxCalls {
			return nil, apierror.New(conclavev1.ErrorReason_ERROR_REASON_TOO_LARGE, "a message of the stream has more than %d calls", maxCalls)
		}
		calls := p.accept(request.GetCalls())
		if len(calls) == 0 {
			continue
		}
		calls, rejected, open := p.load.add(calls, p.procedures)
		if !open {
			return nil, nil
		}
		if len(rejected) > 0 {
			p.refuse(rejected, api.ErrOverloaded)
		}
		if len(calls) == 0 {
			continue
		}
		if p.enter() {
			return calls, nil
		}
		p.turnAway(calls)
	}
}

// accept cancels calls and resumes streams as requested, and returns the new calls.
// From here on, those that may wait can be canceled.
func (p *pipe) accept(calls []*conclavev1.Call) []*conclavev1.Call {
	kept, admitted := calls[:0], p.conn.Admitted()
	for _, call := range calls {
		if call.GetCancel() {
			p.open.cancel(call.GetCallId())
			continue
		}
		if call.GetDone() > 0 {
			p.processed(call.GetCallId(), call.GetDone())
			continue
		}
		procedure := p.procedures.find(call.GetProcedure())
		if p.json {
			if err := transcode(call, procedure); err != nil {
				p.refuse([]*conclavev1.Call{call}, err)
				continue
			}
		}
		if !admitted {
			if !procedure.holds(call.GetRequest()) {
				p.refuse([]*conclavev1.Call{call}, p.conn.Reject())
				continue
			}
			p.conn.Renewing()
		}
		if procedure.Waits {
			p.open.add(call.GetCallId())
		}
		kept = append(kept, call)
	}
	return kept
}

// refuse answers calls that were not admitted.
func (p *pipe) refuse(calls []*conclavev1.Call, why error) {
	answers := p.answers(time.Now(), len(calls))
	for _, call := range calls {
		answers.fail(p.procedures.find(call.GetProcedure()), call.GetCallId(), 0, why)
	}
	answers.calls = 0
	p.put(answers)
}

// turnAway answers calls that arrived after the end.
func (p *pipe) turnAway(calls []*conclavev1.Call) {
	answers, why := p.answers(time.Now(), len(calls)), cmp.Or(p.Edge.Aside(), apierror.ErrDraining)
	for _, call := range calls {
		procedure := p.procedures.find(call.GetProcedure())
		answers.fail(procedure, call.GetCallId(), p.load.costOf(call, procedure), why)
	}
	p.put(answers)
}
