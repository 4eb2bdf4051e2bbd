// Package procedures lists the unary calls of the API with their types, for client and
// server.
package procedures

import (
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Message is a request or a response. As a type argument, it is a pointer: the compiler then generates
// generic code once, and not for each procedure.
type Message interface {
	proto.Message
	wire.Message
}

// Procedure is a unary call with its number in a pipeline and the path of its URL.
type Procedure[Req, Res Message] struct {
	Number conclavev1.Procedure
	Path   string
}
