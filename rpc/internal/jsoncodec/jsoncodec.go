// Package jsoncodec encodes and decodes the messages of the APIs in JSON.
package jsoncodec

import (
	"errors"

	"github.com/tidwall/pretty"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/shape"
	"github.com/conclavehq/conclave/internal/net/wire"
)

// Codec is Connect's codec for JSON, except that its answers contain no spaces, its
// errors speak to the person who typed the request, and fields that it does not know
// are an error: a misspelt "wait" or "guards" that is ignored does harm.
type Codec struct {
	// ContentType is the codec's name, "json" or "json; charset=utf-8".
	ContentType string
	// IgnoreUnknown makes it ignore fields that it does not know, as etcd does.
	IgnoreUnknown bool
	// Limit bounds the elements of a request.
	Limit shape.Limit
}

// Name is the codec's name in the content type.
func (c Codec) Name() string { return c.ContentType }

// Marshal encodes a message.
func (c Codec) Marshal(message any) ([]byte, error) { return c.MarshalAppend(nil, message) }

// MarshalAppend encodes a message after what is in dst.
func (c Codec) MarshalAppend(dst []byte, message any) ([]byte, error) {
	m, ok := message.(proto.Message)
	if !ok {
		return nil, errNoMessage
	}
	encoded, err := Encode(m)
	return append(dst, encoded...), err
}

// Encode encodes a message. The caller must not change the result, which may be shared.
func Encode(m proto.Message) ([]byte, error) {
	if shared := wire.SharedIn(m); shared != nil {
		return shared.JSON(encode)
	}
	return encode(m)
}

func encode(m proto.Message) ([]byte, error) {
	encoded, err := protojson.Marshal(m)
	if err != nil {
		return nil, err
	}
	// The library inserts spaces at random, so that nobody compares its output, but
	// scripts do.
	return pretty.UglyInPlace(encoded), nil
}

// Unmarshal decodes a message.
func (c Codec) Unmarshal(data []byte, message any) error {
	if r, ok := message.(*wire.Received); ok {
		r.Err = c.Unmarshal(data, r.Request)
		return nil
	}
	m, ok := message.(proto.Message)
	if !ok {
		return errNoMessage
	}
	if len(data) == 0 {
		return errors.New("the body is empty; send {} for a request without fields")
	}
	options := protojson.UnmarshalOptions{DiscardUnknown: c.IgnoreUnknown}
	if err := c.Limit.JSON(data, func() error { return options.Unmarshal(data, m) }); err != nil {
		return wire.Unreadable(m, err)
	}
	return nil
}

var errNoMessage = errors.New("jsoncodec: no message")
