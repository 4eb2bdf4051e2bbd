package grant

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/connection"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// presenceRequest is one call of WatchLease.
type presenceRequest struct {
	stream         *presenceStream
	number         uint64
	endpoint       int
	avoid          *conclavev1.Attachment // of the other stream; nil if any node will do
	connectTimeout time.Duration          // for a connection
	due            time.Time              // of the confirmation
	ctx            context.Context
	cancel         context.CancelFunc

	link atomic.Pointer[connection.Link]
	// exposed is set while a node may report the request's end: from just before it is sent, until a node explains its end.
	exposed atomic.Bool

	// These belong to Presence.run.
	at        *conclavev1.Attachment
	confirmed time.Time
	heard     time.Time
}

// presenceEvent is a message of a request, or else its end.
type presenceEvent struct {
	request *presenceRequest
	message *conclavev1.WatchLeaseResponse
	err     error
	ended   Stamp
}

func (p *Presence) post(e presenceEvent) {
	select {
	case p.events <- e:
	case <-e.request.ctx.Done():
	}
}

// serve makes a request, and posts its messages and its end.
func (p *Presence) serve(r *presenceRequest) {
	c := p.session.client
	link, err := p.connect(r)
	if err != nil {
		p.post(presenceEvent{request: r, err: err})
		return
	}
	defer link.Release()
	r.link.Store(link)
	// Either abandon finds the request exposed, or the request finds that it is abandoned.
	if r.exposed.Store(true); r.ctx.Err() != nil || p.session.Ctx.Err() != nil {
		link.Unreserve()
		r.exposed.Store(false)
		p.post(presenceEvent{request: r, err: connection.ErrUnsent})
		return
	}
	logins := c.User.Count()
	err = p.receive(r, link)
	ended := Now()
	if r.ctx.Err() != nil {
		return
	}
	if err == nil || err == connection.ErrAvoided {
		r.exposed.Store(false)
	} else {
		e := fault.From(err)
		r.exposed.Store(!fault.EndedByNode(err) && !e.Unsent())
		if r.exposed.Load() || e.Retryable() && e.RetryOtherNode() {
			link.Suspect()
		}
		if c.User != nil && call.WantsLogin(e, logins) {
			err = cmp.Or(c.LogIn(r.ctx, c.Endpoints.Nodes[r.endpoint], c.RequestTimeout, logins), err)
		}
	}
	p.post(presenceEvent{request: r, err: err, ended: ended})
}

func (p *Presence) connect(r *presenceRequest) (*connection.Link, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.connectTimeout)
	defer cancel()
	avoid := r.avoid.GetNode()
	if r.avoid.GetOnlyNode() {
		avoid = ""
	}
	return p.session.shared.presences.routes[r.stream.index][r.endpoint].Take(ctx, avoid)
}

// receive reads a stream. It returns nil if that has ended with the session.
func (p *Presence) receive(r *presenceRequest, link *connection.Link) error {
	stream, err := link.WatchLease(r.ctx, &conclavev1.WatchLeaseRequest{
		Namespace: p.session.client.NamespaceAddress(),
		LeaseId:   p.session.id,
		Presence: &conclavev1.Presence{
			Id: p.id, Index: uint32(r.stream.index), Number: r.number,
			ReleaseOnDisconnect: durationpb.New(p.grace), AvoidNode: r.avoid.GetNode(),
		},
	})
	if err != nil {
		return err
	}
	first := true
	for ; stream.Receive(); first = false {
		res := stream.Msg()
		switch {
		case res.GetAttached() != nil:
			link.Attached(res.GetAttached().GetNode())
		case first && res.GetAvoided():
			link.Avoided(r.avoid.GetNode())
			return connection.ErrAvoided
		case first:
			return p.session.client.Errors.New(fault.Unavailable, "the node did not attach the stream")
		}
		p.post(presenceEvent{request: r, message: res})
		if lost := res.GetLost(); len(lost) > 0 && lost[len(lost)-1].GetKind() == conclavev1.Lost_KIND_UNSPECIFIED {
			stream.Receive() // the end follows, and saves resetting the stream
			return nil
		}
	}
	if err := stream.Err(); err != nil {
		return err
	}
	return p.session.client.Errors.New(fault.Unavailable, "the stream ended")
}
