package pipeline

import (
	"context"
	"sync"

	"github.com/conclavehq/conclave/internal/net/budget"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// outbox holds answers until they are sent. One goroutine at a time owns the stream and
// sends.
type outbox struct {
	node *budget.Node

	mu     sync.Mutex
	change sync.Cond
	queue  []*answers
	// bytes is the size of the answers that are queued or being sent.
	bytes int
	// sending reports whether a goroutine owns the stream.
	sending bool
	// asked reports whether the caller expects a message, even an empty one.
	asked bool
	// closed means that no more answers are accepted.
	closed bool

	response conclavev1.PipelineResponse // for who sends
}

func (o *outbox) init(node *budget.Node) { o.change.L, o.node = &o.mu, node }

// awaitRoom waits while the client has unread answers: more than a message, or any to speak of while the
// node is short of memory.
func (o *outbox) awaitRoom() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for !o.closed && (o.bytes > maxMessageBytes || !budget.Free(o.bytes) && o.node.Short()) {
		o.change.Wait()
	}
}

// put adds answers, or asks for an empty message if they are nil. If owned is set, the calling goroutine owns the
// stream and must send taken.
func (o *outbox) put(a *answers) (taken []*answers, owned bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.closed:
		a.release()
		return nil, false
	case a == nil:
		o.asked = true
	default:
		o.queue, o.bytes = append(o.queue, a), o.bytes+a.bytes
	}
	if o.sending {
		return nil, false
	}
	return o.takeLocked(), true
}

// close waits until everything is sent, and accepts nothing more.
func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	o.change.Broadcast()
	for o.sending {
		o.change.Wait()
	}
}

// sent releases answers. If more has arrived in the meantime, the caller still owns the stream and must send next.
// After a failure, nothing more is sent.
func (o *outbox) sent(taken []*answers, ok bool) (next []*answers, owned bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	defer o.change.Broadcast()
	if !ok {
		taken, o.queue, o.asked, o.closed = append(taken, o.queue...), nil, false, true
	}
	for _, a := range taken {
		o.bytes -= a.bytes
		a.release()
	}
	if o.sending = len(o.queue) > 0 || o.asked; !o.sending {
		return nil, false
	}
	return o.takeLocked(), true
}

// takeLocked returns the contents of the next message, which may be empty, and acquires the stream.
func (o *outbox) takeLocked() []*answers {
	n, bytes := 0, 0
	for n < len(o.queue) && (n == 0 || bytes+o.queue[n].bytes <= maxMessageBytes) {
		bytes += o.queue[n].bytes
		n++
	}
	taken := o.queue[:n:n]
	if o.queue = o.queue[n:]; len(o.queue) == 0 {
		o.queue = nil
	}
	o.sending, o.asked = true, false
	return taken
}

// put sends answers, immediately if the stream is free. It leaves later ones to another goroutine.
func (p *pipe) put(a *answers) {
	if len(a.replies) == 0 {
		return
	}
	a.small = p.Budget.Force(a.smallBytes)
	taken, owned := p.out.put(a)
	if owned {
		taken, owned = p.send(taken)
	}
	if owned {
		go p.write(taken)
	}
}

// reassure sends a message, even an empty one. It never waits.
func (p *pipe) reassure() {
	if taken, owned := p.out.put(nil); owned {
		go p.write(taken)
	}
}

// write sends messages until no answers are pending. The caller owns the stream.
func (p *pipe) write(taken []*answers) {
	for owned := true; owned; {
		taken, owned = p.send(taken)
	}
}

// send sends one message, and returns as outbox.sent does. The caller owns the stream.
func (p *pipe) send(taken []*answers) (next []*answers, owned bool) {
	response := &p.out.response
	response.LeaderUrls = nil
	for _, a := range taken {
		if a.leader != nil {
			response.LeaderUrls = a.leader
		}
		for i := range a.replies {
			response.Replies = append(response.Replies, &a.replies[i])
		}
	}
	err := p.stream.Send(response)
	clear(response.Replies)
	if response.Replies = response.Replies[:0]; cap(response.Replies) > keptReplies {
		response.Replies = nil
	}
	if err != nil {
		p.die() // nobody hears what becomes of the calls
		p.end(context.Canceled)
	}
	p.load.removeAnswered(taken)
	return p.out.sent(taken, err == nil)
}
