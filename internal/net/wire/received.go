package wire

import (
	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
)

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
