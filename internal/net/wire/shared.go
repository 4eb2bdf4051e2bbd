package wire

import (
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Shared is a message for many clients. It is built once, and encoded once in each format. It is safe for
// concurrent use, and nobody may change the message or its encodings.
type Shared struct {
	message      func() proto.Message
	binary, json encoding
}

type encoding struct {
	once sync.Once
	data []byte
	err  error
}

func (e *encoding) of(s *Shared, encode func(proto.Message) ([]byte, error)) ([]byte, error) {
	e.once.Do(func() {
		e.err = errNoMessage // for the others, if this panics
		e.data, e.err = encode(s.message())
	})
	return e.data, e.err
}

// NewShared returns the message that build returns.
func NewShared(build func() proto.Message) *Shared { return &Shared{message: sync.OnceValue(build)} }

// SharedIn returns message, or the message in an Any, if that is shared. Otherwise it returns nil.
func SharedIn(message any) *Shared {
	if wrapped, ok := message.(*Any); ok {
		message = wrapped.Message
	}
	shared, _ := message.(*Shared)
	return shared
}

// ProtoReflect implements proto.Message.
func (s *Shared) ProtoReflect() protoreflect.Message { return s.message().ProtoReflect() }

// Binary returns the message in protobuf.
func (s *Shared) Binary() ([]byte, error) {
	return s.binary.of(s, func(m proto.Message) ([]byte, error) { return Codec{}.Marshal(m) })
}

// JSON returns what the first call's encode has returned.
func (s *Shared) JSON(encode func(proto.Message) ([]byte, error)) ([]byte, error) {
	return s.json.of(s, encode)
}

// Encode returns a message in protobuf. The caller must not change the result, which may be shared.
func Encode(m proto.Message) ([]byte, error) {
	if shared := SharedIn(m); shared != nil {
		return shared.Binary()
	}
	return Codec{}.Marshal(m)
}
