package wire

import (
	"context"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
)

// Client calls one procedure. Unlike Connect's generated clients, all share one instantiation; see Any.
type Client[Req, Res proto.Message] struct{ client *connect.Client[Any, Any] }

// NewClient returns the client of the procedure at a URL.
func NewClient[Req, Res proto.Message](http connect.HTTPClient, url string, options ...connect.ClientOption) Client[Req, Res] {
	responses := connect.WithResponseInitializer(func(_ connect.Spec, res any) error {
		res.(*Any).Message = New(*new(Res))
		return nil
	})
	return Client[Req, Res]{connect.NewClient[Any, Any](http, url, connect.WithClientOptions(options...), responses)}
}

// Call makes a unary call.
func (c Client[Req, Res]) Call(ctx context.Context, req Req) (none Res, _ error) {
	res, err := c.client.CallUnary(ctx, connect.NewRequest(&Any{req}))
	if res == nil {
		return none, err
	}
	return res.Msg.Message.(Res), err
}

// Open opens a server stream.
func (c Client[Req, Res]) Open(ctx context.Context, req Req) (Stream[Res], error) {
	stream, err := c.client.CallServerStream(ctx, connect.NewRequest(&Any{req}))
	return Stream[Res]{stream}, err
}

// Stream is a server stream of a Client.
type Stream[Res proto.Message] struct {
	*connect.ServerStreamForClient[Any]
}

// Msg returns the message of the last successful Receive.
func (s Stream[Res]) Msg() Res {
	res, _ := s.ServerStreamForClient.Msg().Message.(Res)
	return res
}
