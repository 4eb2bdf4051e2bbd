package connection

import (
	"context"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// unopened ends the calls of a stream without a greeting. If the node refused, or
// cannot be reached at all, they fail. Any other error means that streams do not
// get through: there is no HTTP/2, or a proxy is in between.
func (p *pipeline) unopened(err error) {
	switch {
	case p.owner.ctx.Err() != nil:
		p.fail(context.Cause(p.owner.ctx), context.Cause(p.owner.ctx))
	case err == errSilent:
		// Its calls try other nodes first. If it is a proxy that does not know
		// upgrades, it may respond to separate requests.
		p.avoid()
		p.fail(err, err)
	case p.owner.cfg.Unreachable(err):
		p.fail(err, err)
	default:
		p.avoid()
		p.fail(errAlone, errAlone)
	}
}

// avoid makes calls separate requests for a while.
func (p *pipeline) avoid() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unary = time.Now().Add(unaryFor)
}

// broken fails the calls of a stream that was open.
func (p *pipeline) broken(err error) {
	var unsent error = &Failure{Message: "the stream ended", Err: ErrUnsent}
	if p.owner.cfg.Unreachable(err) {
		unsent = err
	}
	p.fail(&Failure{Message: "no response", Err: err}, unsent)
}

// fail ends all calls, with one error for those that were sent and one for the
// others.
func (p *pipeline) fail(sent, queued error) {
	p.mu.Lock()
	var over []*pipedCall
	for _, c := range p.sent {
		c.err = sent
		over = append(over, c)
	}
	for _, c := range p.queue {
		if c.state != callForgotten {
			c.err = queued
			over = append(over, c)
		}
	}
	for _, c := range over {
		c.state = callOver
	}
	clear(p.sent)
	p.queue, p.cancels, p.acks = nil, nil, nil
	p.mu.Unlock()
	for _, c := range over {
		c.done <- struct{}{}
	}
}

// receive passes answers to their calls until the stream ends. The first message
// is the greeting.
func (p *pipeline) receive(conv *conversation, greeted chan<- struct{}) error {
	if _, err := conv.carrier.Receive(); err != nil {
		return err
	}
	close(greeted)
	for {
		response, err := conv.carrier.Receive()
		if err != nil {
			return err
		}
		p.answered(conv, response, nil)
		if err := p.rest(conv); err != nil {
			return err
		}
	}
}

// answered passes answers to their calls. over reports whether own, whose caller needs no token,
// is among them, others whether more calls wait for answers. Only the one who receives calls it.
func (p *pipeline) answered(conv *conversation, response *conclavev1.PipelineResponse, own *pipedCall) (over, others bool) {
	ended := conv.ended[:0]
	p.mu.Lock()
	conv.unheard = 0
	for _, reply := range response.GetReplies() {
		c := p.sent[reply.GetCallId()]
		if c == nil {
			conv.unread -= conv.forgotten[reply.GetCallId()]
			delete(conv.forgotten, reply.GetCallId())
			continue
		}
		if c.stream != nil && reply.GetMore() {
			c.stream.addLocked(reply)
			continue
		}
		delete(p.sent, reply.GetCallId())
		conv.unread -= len(c.wire.Request)
		c.state, c.reply = callOver, reply
		if c == own {
			over = true
		} else {
			ended = append(ended, c)
		}
	}
	waiting := len(p.sent)
	conv.turns.countLocked(len(response.GetReplies()), waiting)
	checked := conv.turns.check == asked
	if checked {
		conv.turns.check = unneeded
	}
	p.mu.Unlock()
	if checked {
		p.signal()
	}
	for _, c := range ended {
		c.done <- struct{}{}
	}
	clear(ended)
	conv.ended = ended
	if len(response.GetLeaderUrls()) > 0 && p.led != nil {
		p.led(response.GetLeaderUrls())
	}
	return over, waiting > 1 || over && waiting > 0
}
