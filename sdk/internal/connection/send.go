package connection

import (
	"context"
	"runtime"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// A caller sends its own call if at most maxUnheard messages were sent since the
// last answer, because otherwise others may be about to make calls that can go
// with it, and if the node then has at most maxUnread bytes to read. That is much
// less than there is room for: a caller that had to wait for room could not give
// up.
const (
	maxUnheard = 1
	maxUnread  = 16 << 10
)

// idleLocked lets the caller send the call that it has just queued, if the stream
// is idle. It returns nil otherwise.
func (p *pipeline) idleLocked(c *pipedCall) *conversation {
	conv := p.open
	if conv != nil && c.repeats && !conv.turns.taken && conv.turns.check == unneeded {
		conv.turns.check = wanted
	}
	if conv == nil || conv.ctx.Err() != nil || conv.sending || conv.turns.check != unneeded || conv.unheard > maxUnheard || len(p.queue) > 1 || len(p.cancels) > 0 ||
		conv.unread+len(c.wire.Request) > maxUnread {
		return nil
	}
	conv.sending, conv.pings.sent = true, time.Now()
	p.fillLocked(conv)
	return conv
}

// sendFor sends the prepared message, and leaves any newer calls to the
// pipeline's goroutine. If that fails, the stream has ended, and that goroutine
// fails the calls.
func (p *pipeline) sendFor(conv *conversation) {
	if more, _ := p.carry(conv); more {
		p.signal()
	}
}

// carry sends the prepared message, lets others send, and reports whether there
// is more. ok is false if the stream has ended.
func (p *pipeline) carry(conv *conversation) (more, ok bool) {
	if conv.carrier.Send(&conv.request) != nil {
		close(conv.lost)
		return false, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	conv.sending = false
	return len(p.queue) > 0 || len(p.cancels) > 0 || len(p.acks) > 0 || conv.pings.due, true
}

// send sends the queued calls until the stream ends.
func (p *pipeline) send(ctx context.Context, conv *conversation) {
	p.setOpen(conv)
	defer p.setOpen(nil)
	for {
		for ctx.Err() == nil && p.next(conv) {
			if _, ok := p.carry(conv); !ok {
				return
			}
		}
		select {
		case <-p.wake:
		case <-conv.lost:
			return
		case <-ctx.Done():
			return
		}
		// Other goroutines may be about to make calls: many in one message cost
		// hardly more than one.
		runtime.Gosched()
	}
}

func (p *pipeline) setOpen(conv *conversation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open != nil && p.open.pings.timer != nil {
		p.open.pings.timer.Stop()
	}
	if p.open = conv; conv != nil && conv.turns.conn != nil { // HTTP/2 has its own pings
		p.startPingsLocked(conv)
	}
}

// next prepares a message from the queue, or a ping. It returns false if neither is
// due, or if a caller is sending, which then wakes the pipeline.
func (p *pipeline) next(conv *conversation) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if conv.sending || conv.turns.check == asked {
		return false
	}
	if conv.turns.check == wanted {
		conv.turns.check, conv.pings.due = asked, true
		conv.pings.expectLocked(conv.turns.conn)
		conv.request.Calls = conv.request.Calls[:0]
	} else {
		p.fillLocked(conv)
	}
	conv.sending = conv.pings.due || len(conv.request.Calls) > 0
	if conv.sending {
		conv.pings.due, conv.pings.sent = false, time.Now()
		conv.turns.recallLocked()
	}
	return conv.sending
}

func (p *pipeline) fillLocked(conv *conversation) {
	request := &conv.request
	clear(request.Calls)
	request.Calls = request.Calls[:0]
	for _, id := range p.cancels {
		request.Calls = append(request.Calls, &conclavev1.Call{CallId: id, Cancel: true})
	}
	p.cancels = p.cancels[:0]
	request.Calls, p.acks = append(request.Calls, p.acks...), nil
	n, size := 0, 0
	for _, c := range p.queue {
		if len(request.Calls) > 0 && (len(request.Calls) >= maxPipedCalls || size+len(c.wire.Request) > maxPipedBytes) {
			break
		}
		n++
		if c.state == callForgotten {
			continue
		}
		size += len(c.wire.Request)
		conv.unread += len(c.wire.Request)
		c.state = callSent
		if p.reliesOnPings(c) {
			conv.pings.expectLocked(conv.turns.conn)
		}
		p.sent[c.wire.CallId] = c
		request.Calls = append(request.Calls, &c.wire)
	}
	rest := copy(p.queue, p.queue[n:])
	clear(p.queue[rest:])
	p.queue = p.queue[:rest]
	if len(request.Calls) > 0 {
		conv.unheard++
	}
}
