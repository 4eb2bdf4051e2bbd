// Package decode reads the fields of messages for the generated decoders, which would otherwise repeat this code
// for every field. It accepts exactly what they would.
package decode

import (
	"fmt"
	"io"

	"github.com/planetscale/vtprotobuf/protohelpers"
	"google.golang.org/protobuf/encoding/protowire"
)

// Varint returns the integer at data[at:], which follows a tag, and the position after it.
func Varint(data []byte, at int, tag uint64) (value uint64, next int, err error) {
	if protowire.Type(tag&7) != protowire.VarintType {
		return 0, 0, BadTag(tag)
	}
	return varint(data, at)
}

// Bytes returns the bounds of the string or message whose length is at data[at:], and follows a tag.
func Bytes(data []byte, at int, tag uint64) (from, to int, err error) {
	if protowire.Type(tag&7) != protowire.BytesType {
		return 0, 0, BadTag(tag)
	}
	length, from, err := varint(data, at)
	if err != nil {
		return 0, 0, err
	}
	if length > uint64(len(data)-from) {
		return 0, 0, io.ErrUnexpectedEOF
	}
	return from, from + int(length), nil
}

// varint is small enough to be inlined, unlike protowire.ConsumeVarint.
func varint(data []byte, at int) (value uint64, next int, err error) {
	for i, b := range data[at:] {
		if i == 10 {
			return 0, 0, protohelpers.ErrIntOverflow
		}
		if value |= uint64(b&0x7F) << (7 * i); b < 0x80 {
			return value, at + i + 1, nil
		}
	}
	return 0, 0, io.ErrUnexpectedEOF
}

// BadTag returns the error for a tag that is invalid, or whose type is not that of its field.
//
//go:noinline
func BadTag(tag uint64) error {
	return fmt.Errorf("proto: field %d cannot have the wire type %d", tag>>3, tag&7)
}
