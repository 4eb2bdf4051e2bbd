package wire

import (
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/shape"
)

// Binary is like Connect's own codec for protobuf, except that its errors are for the
// sender of a message: Connect's name a Go type. It decodes only requests within its limit.
type Binary struct{ Limit shape.Limit }

// Name returns the codec's name in the content type.
func (Binary) Name() string { return "proto" }

// IsBinary tells Connect that encoded messages are not text.
func (Binary) IsBinary() bool { return true }

// Marshal encodes a message.
func (c Binary) Marshal(message any) ([]byte, error) { return c.MarshalAppend(nil, message) }

// MarshalAppend appends an encoded message to dst.
func (Binary) MarshalAppend(dst []byte, message any) ([]byte, error) {
	if shared := SharedIn(message); shared != nil {
		encoded, err := shared.Binary()
		return append(dst, encoded...), err
	}
	m, ok := message.(proto.Message)
	if !ok {
		return nil, errNoMessage
	}
	return proto.MarshalOptions{}.MarshalAppend(dst, m)
}

// MarshalStable encodes a message the same way each time, which Connect needs for GET
// requests.
func (Binary) MarshalStable(message any) ([]byte, error) { return Codec{}.MarshalStable(message) }

// Unmarshal decodes a message.
func (c Binary) Unmarshal(data []byte, message any) error {
	if r, ok := message.(*Received); ok {
		r.Err = c.Unmarshal(data, r.Request)
		return nil
	}
	m, ok := message.(proto.Message)
	if !ok {
		return errNoMessage
	}
	if err := c.Limit.Binary(data, m, func() error { return proto.Unmarshal(data, m) }); err != nil {
		return Unreadable(m, err)
	}
	return nil
}

var errNoMessage = errors.New("wire: no message")

// Unreadable returns the error for a body that is not a message m, with the reason from
// the protobuf library.
func Unreadable(m proto.Message, err error) error {
	if errors.Is(err, shape.ErrTooComplex) {
		return err
	}
	// The space after the library's prefix differs between builds, so that nobody
	// relies on its messages.
	why := strings.TrimLeft(strings.TrimPrefix(err.Error(), "proto:"), " \u00a0")
	return fmt.Errorf("the body is not a %s: %s", m.ProtoReflect().Descriptor().Name(), why)
}
