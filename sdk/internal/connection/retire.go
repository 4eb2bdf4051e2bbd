package connection

import (
	"errors"
	"slices"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// A node authenticates a stream once, when it opens, so a stream outlives its token. A login
// therefore leaves working streams alone. It replaces only those that a node has rejected, or
// that were opened without a token, and their calls in flight still get their responses.
// With Config.StrictTokens, each login replaces the pipelines.

// unauthenticated reports whether a node rejected the token of a shared stream.
func unauthenticated(err error) bool {
	refused, ok := errors.AsType[*Refusal](err)
	return ok && refused.Info.GetReason() == conclavev1.ErrorReason_ERROR_REASON_UNAUTHENTICATED
}

// identity is what a stream was opened with.
type identity struct {
	token    *string
	rejected bool
}

// current returns the pipeline for the next call.
func (s *Services) current() *pipeline {
	p := s.pipeline.Load()
	id := p.identity.Load()
	if id == nil || id.token != nil && !id.rejected && !p.owner.cfg.StrictTokens || id.token == p.owner.token.Load() {
		return p
	}
	s.replace(p)
	return s.pipeline.Load()
}

// Reconnect sends later calls and streams over new connections. Those that are open continue.
// One endpoint can stand for several nodes, of which only one is silent.
func (s *Services) Reconnect() {
	if s.version != nil { // its pipeline belongs to the quick calls
		replace(s.version.pool.long)
		replace(s.version.pool.lone)
		return
	}
	replace(s.http)
	p := s.pipeline.Load()
	if p == nil {
		return
	}
	p.mu.Lock()
	open := p.open
	p.mu.Unlock()
	// One that is still connecting must be left to learn whether the node has pipelines. If that is known, renewals cannot wait for it.
	if open == nil && !(p.renews && p.opened.Load()) {
		return
	}
	if open == nil {
		replace(p.http)
	} else if _, ok := open.carrier.(streamed); ok {
		replace(p.http)
	}
	s.replace(p)
}

// replace retires a pipeline, if it is the current one.
func (s *Services) replace(p *pipeline) {
	next := newPipeline(p.client, p.owner)
	next.http, next.upgrade, next.led, next.renews = p.http, p.upgrade, p.led, p.renews
	next.opened.Store(p.opened.Load())
	if s.pipeline.CompareAndSwap(p, next) {
		p.retired.Store(true)
		p.closeIfDrained()
	}
}

// reject records that the node does not accept the token of the pipeline's stream.
func (p *pipeline) reject() {
	id := p.identity.Load()
	p.identity.CompareAndSwap(id, &identity{token: id.token, rejected: true})
}

// closeIfDrained stops a retired pipeline once it has no calls but streams, which then open again.
func (p *pipeline) closeIfDrained() {
	if !p.retired.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, c := range p.sent {
		if c.stream == nil {
			return
		}
	}
	if p.running && !slices.ContainsFunc(p.queue, func(c *pipedCall) bool { return c.state == callQueued && c.stream == nil }) {
		p.stop()
	}
}
