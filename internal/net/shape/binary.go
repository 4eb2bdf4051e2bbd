package shape

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

var errMalformed = errors.New("cannot parse invalid wire-format data")

// Binary calls decode if data, a message of the type of m, is within the limits.
func (l Limit) Binary(data []byte, m proto.Message, decode func() error) error {
	if len(data) <= smallBytes {
		return decode()
	}
	elements, err := Elements(data, m)
	if err != nil {
		return err
	}
	return l.decode(elements, len(data), decode)
}

// Elements counts the nested messages and the entries of lists and maps in data, a message of the type of m.
// It rejects what it cannot parse, because a decoder may be more lenient.
func Elements(data []byte, m proto.Message) (int, error) {
	return elementsIn(data, m.ProtoReflect().Descriptor(), maxDepth)
}

func elementsIn(data []byte, message protoreflect.MessageDescriptor, depth int) (elements int, _ error) {
	if depth == 0 {
		return 0, errTooDeep
	}
	fields := message.Fields()
	for len(data) > 0 {
		number, kind, tag := protowire.ConsumeTag(data)
		if tag < 0 || kind == protowire.StartGroupType { // no schema has groups, and skipping one recurses
			return 0, errMalformed
		}
		size := protowire.ConsumeFieldValue(number, kind, data[tag:])
		if size < 0 {
			return 0, errMalformed
		}
		value := data[tag : tag+size]
		data = data[tag+size:]
		switch field := fields.ByNumber(number); {
		case field == nil:
		case field.Message() != nil && kind == protowire.BytesType:
			content, _ := protowire.ConsumeBytes(value)
			inner, err := elementsIn(content, field.Message(), depth-1)
			if err != nil {
				return 0, err
			}
			if elements += inner; !wraps(message) {
				elements++
			}
		case field.IsList() && field.Kind() != protoreflect.StringKind && field.Kind() != protoreflect.BytesKind:
			elements += 1 + size/8 // a packed number takes at least one byte here, and only eight in memory
		case field.IsList():
			elements++
		}
	}
	return elements, nil
}

// wraps reports whether a message and the one within it are a single element, as they are in JSON.
func wraps(message protoreflect.MessageDescriptor) bool {
	return message.IsMapEntry() || message.FullName() == "google.protobuf.Value"
}
