package peers

import (
	"context"
	"errors"
	"io"

	"connectrpc.com/connect"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// maxIdleReads is how many streams to a node stay open between reads. Opening a stream costs more
// than a small read does.
const maxIdleReads = 64

// readStream carries one read at a time.
type readStream struct {
	*connect.BidiStreamForClientSimple[peerv1.ReadRequest, peerv1.ReadResponse]
	// abort ends the stream. Any goroutine may call it.
	abort context.CancelFunc
}

// Read sends a request to a replica of the node, and passes each part of the response to received.
func (p *Peer) Read(ctx context.Context, req *peerv1.ReadRequest, received func(*peerv1.ReadResponse)) error {
	stream, err := p.takeReadStream()
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, stream.abort)
	err = stream.exchange(req, received)
	if stop() && err == nil {
		select {
		case p.idleReads <- stream:
			return nil
		default:
		}
	}
	stream.close()
	if err != nil && ctx.Err() == nil {
		p.closeIdleReads() // they have probably failed, too
	}
	return err
}

func (p *Peer) takeReadStream() (*readStream, error) {
	select {
	case stream := <-p.idleReads:
		return stream, nil
	default:
	}
	ctx, abort := context.WithCancel(p.running)
	stream, err := p.Replicas().Read(ctx)
	if err != nil {
		abort()
		return nil, err
	}
	// The HTTP/2 client ignores the context while it waits for more of the request.
	context.AfterFunc(ctx, func() { _ = stream.CloseRequest() })
	return &readStream{stream, abort}, nil
}

func (p *Peer) closeIdleReads() {
	for {
		select {
		case stream := <-p.idleReads:
			stream.close()
		default:
			return
		}
	}
}

func (s *readStream) exchange(req *peerv1.ReadRequest, received func(*peerv1.ReadResponse)) error {
	if err := s.Send(req); err != nil && !errors.Is(err, io.EOF) { // after EOF, Receive returns the cause
		return err
	}
	for {
		part, err := s.Receive()
		if err != nil {
			return err
		}
		if received(part); part.GetPosition() != nil {
			return nil
		}
	}
}

func (s *readStream) close() {
	s.abort()
	_ = s.CloseResponse()
}
