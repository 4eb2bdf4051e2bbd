package pipeline

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/budget"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/edge"
)

// heard is a stream that keeps what is sent.
type heard []*conclavev1.Reply

func (h *heard) Send(response *conclavev1.PipelineResponse) error {
	*h = append(*h, response.GetReplies()...)
	return nil
}

func (h *heard) Receive() (*conclavev1.PipelineRequest, error) { return nil, io.EOF }

// waitingPipe is a pipe with two calls that wait, and what is answered.
func waitingPipe() (*pipe, *heard) {
	var (
		stream  = &heard{}
		roomy   = func() *budget.Budget { return budget.New(1<<20, 1<<20) }
		carried = errors.New("carried out")
	)
	p := &pipe{
		Server: New(Config{
			Procedures: []*Procedure{
				{
					Number: conclavev1.Procedure_PROCEDURE_WATCH_POLL_WATCH, Waits: true,
					Call: func(context.Context, []byte) (proto.Message, error) { return nil, carried },
				}, {
					Number: conclavev1.Procedure_PROCEDURE_MUTEX_ACQUIRE_MUTEX, Waits: true,
					Change: func([]byte) (Change, error) { return nil, carried },
				},
			},
			Edge:  edge.New(context.Background(), roomy(), nil, zerolog.Nop()),
			Calls: roomy(), Waits: roomy(),
		}),
		stream: stream, life: context.Background(), waitCtx: context.Background(),
	}
	p.load.init(p.Calls)
	p.out.init()
	return p, stream
}

// A stream that has as many waiting calls as it may have is refused more, under
// whatever ids they come, and the refused ones do not count.
func TestPipelineWaitsAreBounded(t *testing.T) {
	p, answered := waitingPipe()
	p.waitCount.Store(maxWaits + 1)
	calls := []*conclavev1.Call{
		{CallId: 1, Procedure: conclavev1.Procedure_PROCEDURE_WATCH_POLL_WATCH},
		{CallId: 1, Procedure: conclavev1.Procedure_PROCEDURE_WATCH_POLL_WATCH},
		{CallId: 1, Procedure: conclavev1.Procedure_PROCEDURE_MUTEX_ACQUIRE_MUTEX},
	}
	p.load.add(calls, p.procedures)
	p.serve(calls)
	p.work.Wait()
	if len(*answered) != len(calls) {
		t.Errorf("%d answers", len(*answered))
	}
	for _, reply := range *answered {
		if reason := reply.GetError().GetInfo().GetReason(); reason != conclavev1.ErrorReason_ERROR_REASON_OVERLOADED {
			t.Errorf("an answer is %v", reply)
		}
	}
	if p.waitCount.Load() != maxWaits+1 || p.load.calls != 0 {
		t.Errorf("%d wait, %d are load", p.waitCount.Load(), p.load.calls)
	}
}

// Waiting calls hold their requests, so what these take in all is bounded too.
func TestRequestsOfWaitsAreBounded(t *testing.T) {
	p, answered := waitingPipe()
	p.Waits = budget.New(1000, 1000)
	p.Waits.Force(1, 900) // of other streams
	for i, procedure := range []conclavev1.Procedure{
		conclavev1.Procedure_PROCEDURE_WATCH_POLL_WATCH, conclavev1.Procedure_PROCEDURE_MUTEX_ACQUIRE_MUTEX,
	} {
		calls := []*conclavev1.Call{{CallId: uint64(i), Procedure: procedure, Request: make([]byte, 200)}}
		p.load.add(calls, p.procedures)
		p.serve(calls)
	}
	p.work.Wait()
	for _, reply := range *answered {
		if reason := reply.GetError().GetInfo().GetReason(); reason != conclavev1.ErrorReason_ERROR_REASON_OVERLOADED {
			t.Errorf("an answer is %v", reply)
		}
	}
	if open, bytes := p.Waits.Used(); len(*answered) != 2 || open != 1 || bytes != 900 {
		t.Errorf("%d answers; %d wait with %d bytes", len(*answered), open, bytes)
	}
}
