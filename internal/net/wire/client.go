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

// Any is a message of any type. It lets all procedures share one instantiation of Connect's generic clients
// and handlers. One for each would be a tenth of the binary, and much of the time to compile it.
type Any struct{ proto.Message }

// Received is a request, or why its body could not be decoded. JSON and Binary report no error for it,
// because Connect would send that without the details that the API's errors have.
type Received struct {
	Request proto.Message
	Err     error
}

// Requests returns the option that gives a handler's Any or Received the type of a prototype.
func Requests(prototype proto.Message) connect.HandlerOption {
	return connect.WithRequestInitializer(func(_ connect.Spec, message any) error {
		switch m := message.(type) {
		case *Any:
			m.Message = New(prototype)
		case *Received:
			m.Request = New(prototype)
		}
		return nil
	})
}

// New returns an empty message of the same type as prototype, which may be a nil pointer.
func New[M proto.Message](prototype M) M {
	return prototype.ProtoReflect().Type().New().Interface().(M)
}
