package pipeline

import (
	"sync"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// outbox holds answers until they are sent. One goroutine at a time owns the stream and
// sends.
type outbox struct {
	mu     sync.Mutex
	change sync.Cond
	queue  []*answers
	bytes  int
	// sending reports whether a goroutine owns the stream.
	sending bool
	// asked reports whether the caller expects a message, even an empty one.
	asked bool
	// closed means that no more answers follow, broken that none can be sent.
	closed, broken bool

	response conclavev1.PipelineResponse // for who sends
}

func (o *outbox) init() { o.change.L = &o.mu }

// put adds answers. It waits while the client has too many unread ones. A broken or closed
// outbox discards them. If put returns answers, the calling goroutine owns the stream and
// must send them.
func (o *outbox) put(a *answers) []*answers {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.bytes > maxReplyBytes && !o.broken && !o.closed {
		o.change.Wait()
	}
	if o.broken || o.closed {
		return nil
	}
	o.queue = append(o.queue, a)
	o.bytes += a.bytes
	if o.sending {
		return nil
	}
	return o.takeLocked()
}

// reassure makes the writer send a message, even an empty one. It never waits.
func (o *outbox) reassure() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.asked = true
	o.change.Broadcast()
}

// close lets the writer end once everything is sent.
func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	o.change.Broadcast()
}

// sent releases the stream. The writer sends what has arrived in the meantime.
func (o *outbox) sent(ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sending = false
	if !ok {
		o.broken, o.queue = true, nil
	}
	if len(o.queue) > 0 || o.asked || o.broken || o.closed {
		o.change.Broadcast()
	}
}

// take waits until answers are pending and the stream is free, and returns the contents of
// the next message, which may be empty. It returns false at the end.
func (o *outbox) take() (taken []*answers, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.sending || len(o.queue) == 0 && !o.asked && !o.closed && !o.broken {
		o.change.Wait()
	}
	if o.broken || len(o.queue) == 0 && !o.asked {
		return nil, false
	}
	return o.takeLocked(), true
}

// takeLocked returns the contents of the next message, and acquires the stream.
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
	o.bytes -= bytes
	o.sending, o.asked = true, false
	if o.bytes+bytes > maxReplyBytes {
		o.change.Broadcast()
	}
	return taken
}

// put sends answers, immediately if the stream is free.
func (p *pipe) put(a *answers) {
	if len(a.replies) == 0 {
		return
	}
	if taken := p.out.put(a); len(taken) > 0 {
		p.send(taken)
	}
}

// write sends pending answers, all in one message, until the end.
func (p *pipe) write() {
	for {
		taken, ok := p.out.take()
		if !ok {
			return
		}
		p.send(taken)
	}
}

// send sends one message. The caller owns the stream.
func (p *pipe) send(taken []*answers) {
	response := &p.out.response
	clear(response.Replies)
	response.Replies = response.Replies[:0]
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
	p.out.sent(err == nil)
	p.load.removeAnswered(taken)
}
