package wire

import "google.golang.org/protobuf/proto"

// Received is a request, or why its body could not be decoded. JSON and Binary report no error for it,
// because Connect would send that without the details that the API's errors have.
type Received[Req any] struct {
	Request Req
	Err     error
}

// Message returns the request.
func (r *Received[Req]) Message() proto.Message { return any(&r.Request).(proto.Message) }

func (r *Received[Req]) fail(err error) { r.Err = err }

// receiver is a *Received.
type receiver interface {
	Message() proto.Message
	fail(error)
}
