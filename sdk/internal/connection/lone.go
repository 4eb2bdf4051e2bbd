package connection

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// A lone caller receives its own answer, because changes of goroutines take half the time of a
// read. Nobody receives only while no call waits for an answer.
//
//	            the last answers went to lone callers
//	receiver ────────────────────────────────────────▶ nobody ◀──▶ a lone caller
//	    ▲                                                 │             │
//	    ├──── another message is sent, or none for a while┘             │
//	    └──── others wait for answers, it gives up, or the stream ended ┘
const (
	// aloneAfter is how many answers in a row must have gone to lone callers. With many callers,
	// one of them would only hold up the others.
	aloneAfter = 8
	// idleFor is how long nobody receives between calls, or up to twice as long. The receiver
	// then hears it if the node leaves.
	idleFor = 100 * time.Millisecond
)

// turns decides who receives from a stream. Its fields are protected by pipeline.mu, except for
// conn and those below mu.
type turns struct {
	// conn is nil if callers cannot receive.
	conn *wire.Conn
	// taken is set while somebody receives, called when there was a call since the receiver last
	// looked.
	taken, called bool
	// loneAnswers is how many of the last answers went to lone callers.
	loneAnswers int
	// check is for a call that would repeat its effect, and so must not be sent to a node that has left.
	// If nobody received, the node is first asked whether it is there.
	check check
	// back holds a token when the receiver must go on; failed is why the stream has ended, if it
	// has.
	back   chan struct{}
	failed error

	mu sync.Mutex
	// turn counts the turns of callers, so that only the current one is interrupted.
	turn uint64
}

// check is the state of a question whether the node is there.
type check byte

const (
	unneeded check = iota
	wanted
	asked // no call is sent until an answer has come
)

// takeLocked gives the turn to a caller that sends its own call, if nobody else has it.
func (t *turns) takeLocked() bool {
	t.called = true
	if t.conn == nil || t.taken {
		return false
	}
	t.taken = true
	return true
}

// recallLocked makes the receiver go on if nobody receives.
func (t *turns) recallLocked() {
	if !t.taken {
		t.taken = true
		t.back <- struct{}{}
	}
}

// countLocked counts a message with answers, after which so many calls still wait.
func (t *turns) countLocked(answers, waiting int) {
	switch {
	case answers > 1 || waiting > 0:
		t.loneAnswers = 0
	case answers == 1:
		t.loneAnswers++
	}
}

// rest lets lone callers receive, if there are any, until the receiver must go on. It returns an
// error if the stream has ended.
func (p *pipeline) rest(conv *conversation) error {
	t := &conv.turns
	p.mu.Lock()
	rests := t.conn != nil && t.loneAnswers >= aloneAfter && len(p.sent) == 0
	t.taken = !rests
	p.mu.Unlock()
	if !rests {
		return nil
	}
	idle := time.NewTicker(idleFor)
	defer idle.Stop()
	over, ended := conv.ctx.Done(), false
	for {
		select {
		case <-t.back:
			return t.failed
		case <-idle.C:
		case <-over:
			over, ended = nil, true
		}
		p.mu.Lock()
		goesOn := !t.taken && (ended || !t.called)
		t.taken, t.called = t.taken || goesOn, false
		p.mu.Unlock()
		if goesOn {
			return nil
		}
	}
}

// receiveOwn receives until a call has ended, or returns an error if ctx ends first. The caller has
// the turn.
func (p *pipeline) receiveOwn(ctx context.Context, conv *conversation, own *pipedCall) error {
	t := &conv.turns
	t.mu.Lock()
	t.turn++
	turn := t.turn
	t.mu.Unlock()
	stop := context.AfterFunc(ctx, func() { t.interrupt(turn) })
	over, others, err := false, false, error(nil)
	for !over && !others && err == nil {
		var response *conclavev1.PipelineResponse
		if response, err = t.receiveFor(ctx); response != nil {
			over, others = p.answered(conv, response, own)
		} else if err == nil {
			break // ctx has ended, or the answer takes long
		}
	}
	stop()
	t.mu.Lock()
	t.turn++
	t.mu.Unlock()
	p.mu.Lock()
	t.taken = err != nil || len(p.sent) > 0
	if t.taken {
		t.failed = err
		t.back <- struct{}{}
	}
	p.mu.Unlock()
	if over {
		return nil
	}
	return own.wait(ctx)
}

// receiveFor waits for a message as long as a caller does. It returns neither a message nor an error
// if the receiver should go on.
func (t *turns) receiveFor(ctx context.Context) (*conclavev1.PipelineResponse, error) {
	until := time.Now().Add(pingAfter)
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(until) {
		until = deadline
	}
	response := &conclavev1.PipelineResponse{}
	response, err := heard(response, t.conn.ReceiveBefore(ctx, until, response))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, nil
	}
	return response, err
}

// interrupt ends the wait of the caller with this turn.
func (t *turns) interrupt(turn uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.turn == turn {
		t.conn.Interrupt()
	}
}
