// Package wire encodes the messages of pipelined streams, and carries them over
// connections without HTTP/2. Codec replaces Connect's own protobuf codec and writes the
// same bytes, without reflection; Conn is such a connection.
package wire

import (
	"bytes"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/shape"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Codec is a codec for Connect with the name of its own one, "proto". It uses the
// generated methods of messages that have them, otherwise the standard library.
type Codec struct{}

// Message is a message with generated methods.
type Message interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
	UnmarshalVT([]byte) error
}

// Name returns the codec's name in the content type.
func (Codec) Name() string { return "proto" }

// IsBinary tells Connect that encoded messages are not text.
func (Codec) IsBinary() bool { return true }

// Marshal encodes a message.
func (c Codec) Marshal(message any) ([]byte, error) { return c.MarshalAppend(nil, message) }

// MarshalAppend appends an encoded message to dst.
func (Codec) MarshalAppend(dst []byte, message any) ([]byte, error) {
	switch m := message.(type) {
	case Message:
		return Append(dst, m)
	case proto.Message:
		return proto.MarshalOptions{}.MarshalAppend(dst, m)
	}
	return nil, fmt.Errorf("wire: %T is not a message", message)
}

// MarshalStable encodes a message the same way each time, which Connect needs for GET
// requests.
func (Codec) MarshalStable(message any) ([]byte, error) {
	m, ok := message.(proto.Message)
	if !ok {
		return nil, fmt.Errorf("wire: %T is not a message", message)
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(m)
}

// Unmarshal decodes a message. Connect reuses data, so the message gets one copy, which
// all of its strings share.
func (Codec) Unmarshal(data []byte, message any) error {
	switch m := message.(type) {
	case Message:
		return Decode(bytes.Clone(data), m)
	case proto.Message:
		return proto.Unmarshal(data, m)
	}
	return fmt.Errorf("wire: %T is not a message", message)
}

// Decode decodes a message, which may share the memory of data. Only frequent and large messages do:
// calling UnmarshalVTUnsafe through an interface would link that of every message, which is 2 MB.
// A new case also belongs in internal/dev/generate. The messages of streams to a node are measured first.
func Decode(data []byte, m Message) error {
	switch m := m.(type) {
	case *conclavev1.PipelineRequest:
		return shape.Limit(0).Binary(data, m, func() error { return m.UnmarshalVTUnsafe(data) })
	case *conclavev1.PipelineResponse:
		return m.UnmarshalVTUnsafe(data)
	case *conclavev1.WatchManyRequest:
		return shape.Limit(0).Binary(data, m, func() error { return m.UnmarshalVTUnsafe(data) })
	case *conclavev1.WatchManyResponse:
		return m.UnmarshalVTUnsafe(data)
	case *conclavev1.PutRequest:
		return m.UnmarshalVTUnsafe(data)
	case *conclavev1.GetRequest:
		return m.UnmarshalVTUnsafe(data)
	case *conclavev1.TxnRequest:
		return m.UnmarshalVTUnsafe(data)
	case *conclavev1.ImportKeysRequest:
		return m.UnmarshalVTUnsafe(data)
	case *conclavev1.EnqueueRequest:
		return m.UnmarshalVTUnsafe(data)
	}
	return m.UnmarshalVT(data)
}

// Append appends an encoded message to dst.
func Append(dst []byte, m Message) ([]byte, error) {
	from, size := len(dst), m.SizeVT()
	dst = slices.Grow(dst, size)[:from+size]
	_, err := m.MarshalToSizedBufferVT(dst[from:])
	return dst, err
}

// Encoded is a message that is sent and received as it is.
type Encoded []byte

// SizeVT implements Message.
func (e *Encoded) SizeVT() int { return len(*e) }

// MarshalToSizedBufferVT implements Message.
func (e *Encoded) MarshalToSizedBufferVT(dst []byte) (int, error) { return copy(dst, *e), nil }

// UnmarshalVT implements Message. It keeps data.
func (e *Encoded) UnmarshalVT(data []byte) error {
	*e = data
	return nil
}
