// Package recordformat finds the command format that a stored record needs. Records that enter a cluster
// outside of ordinary commands, as in a restore, must not be newer than its active format (promise S4).
package recordformat

import (
	"math"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// Unknown is the format of a record that this version cannot interpret.
const Unknown = math.MaxUint32

// Of returns the oldest command format in which all replicas treat a record alike.
func Of(key, value []byte) uint32 {
	if len(key) < keys.HeaderLen {
		return Unknown
	}
	record, known := tables[keys.TableOf(key)]
	if at := keys.HeaderLen + record.kindOffset; record.kinds != nil {
		if at >= len(key) {
			return Unknown
		}
		record, known = record.kinds[key[at]]
	}
	switch {
	case !known:
		return Unknown
	case record.message != nil:
		return max(record.since, ofMessage(record.message.ProtoReflect().Descriptor(), value))
	case record.values != nil && len(value) == 1:
		return record.values.format(uint64(value[0]))
	}
	return record.since
}

// Optional reports whether a namespace works without a record, so that a cluster of an older format can omit it.
func Optional(key []byte) bool { return keys.TableOf(key) == keys.RevisionTimes }

// ofMessage returns the newest format among the fields that are set in an encoded message, at any depth.
func ofMessage(message protoreflect.MessageDescriptor, encoded []byte) (format uint32) {
	for len(encoded) > 0 {
		number, _, tag := protowire.ConsumeTag(encoded)
		_, _, size := protowire.ConsumeField(encoded)
		field := message.Fields().ByNumber(number)
		if size < 0 || field == nil {
			return Unknown
		}
		format = max(format, numbers[message.Name()].format(uint64(number)))
		switch value := encoded[tag:size]; {
		case field.Enum() != nil:
			choice, _ := protowire.ConsumeVarint(value)
			format = max(format, numbers[field.Enum().Name()].format(choice))
		case field.Message() != nil && !field.IsMap():
			nested, _ := protowire.ConsumeBytes(value)
			format = max(format, ofMessage(field.Message(), nested))
		}
		encoded = encoded[size:]
	}
	return format
}

// spans assigns formats to ranges of numbers.
type spans []struct {
	first, last uint64
	since       uint32
}

func (all spans) format(number uint64) uint32 {
	for _, s := range all {
		if s.first <= number && number <= s.last {
			return s.since
		}
	}
	return Unknown
}
