package rpc

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/wire"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/streamlimit"
)

// unreadable returns the API's error if the body of a request could not be decoded.
func unreadable(received *wire.Received) error {
	if received.Err != nil {
		return apierror.Unreadable(received.Err)
	}
	return nil
}

// handler returns the handler of a unary call.
func (p *procedure) handler(s *core, options []connect.HandlerOption) http.Handler {
	handler := connect.NewUnaryHandlerSimple(p.Path, func(ctx context.Context, received *wire.Received) (*wire.Any, error) {
		if err := unreadable(received); err != nil {
			return nil, err
		}
		res, err := p.serve(ctx, s, received.Request)
		if err != nil {
			return nil, err
		}
		return &wire.Any{Message: res}, nil
	}, slices.Concat(described(p.Path), options, []connect.HandlerOption{
		wire.Requests(p.Request), connect.WithReadMaxBytes(cmp.Or(p.readBytes, maxReadBytes)),
	})...)
	if p.Waits {
		return streamlimit.MarkHTTP1(handler)
	}
	return handler
}

// streaming returns the path and the handler of a streaming call.
func streaming[Req, Res proto.Message](path string, handle func(context.Context, Req, sender[Res]) error, options []connect.HandlerOption) (string, http.Handler) {
	return path, streamlimit.MarkHTTP1(connect.NewServerStreamHandlerSimple(path, func(ctx context.Context, received *wire.Received, stream *connect.ServerStream[wire.Any]) error {
		if err := unreadable(received); err != nil {
			return err
		}
		return handle(ctx, received.Request.(Req), sender[Res]{func(res proto.Message) error { return stream.Send(&wire.Any{Message: res}) }})
	}, append(append(described(path), options...), wire.Requests(*new(Req)))...))
}

// sender is the server's side of a server stream.
type sender[Res proto.Message] struct {
	send func(proto.Message) error
}

func (s sender[Res]) Send(res Res) error { return s.send(res) }
