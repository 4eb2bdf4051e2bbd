// Package entry encodes a Raft log entry: the leader's header and the commands of one
// batch.
//
//	version u8 = 1
//	length uvarint, conclave.log.v1.Header
//	length uvarint, conclave.log.v1.Command    the sentinel, if the header has a format
//	length uvarint, conclave.log.v1.Command    once per command
//
// An entry has no checksum: the Raft log has its own. docs/contributing/disk-format.md describes the
// same format.
package entry

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Version is the format version that this program writes.
const Version = 1

// sentinel follows a header that has a format. A binary from before format 7 would ignore that field
// and apply its older rules. Instead it stops at this command, which has no body and passes any
// permission floor, and reports that it must be upgraded.
var sentinel = appendMessage(nil, &logv1.Command{Rights: math.MaxUint64})

// ErrVersion means that this program does not know an entry's format. A replica that
// gets such an entry must stop (promise S4).
var ErrVersion = errors.New("unknown log entry format")

// ErrMalformed means that the bytes are not an entry of the known format.
var ErrMalformed = errors.New("malformed log entry")

// message is a generated message with the fast codec.
type message interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
}

// Append appends an encoded entry to dst and returns the extended slice. For encoded
// commands, use AppendHeader and AppendEncoded.
func Append(dst []byte, header *logv1.Header, commands ...*logv1.Command) []byte {
	dst = AppendHeader(dst, header)
	for _, command := range commands {
		dst = appendMessage(dst, command)
	}
	return dst
}

// AppendHeader begins an entry. AppendEncoded adds the commands.
func AppendHeader(dst []byte, header *logv1.Header) []byte {
	dst = appendMessage(append(dst, Version), header)
	if header.GetFormat() != 0 {
		dst = append(dst, sentinel...)
	}
	return dst
}

// AppendEncoded adds an encoded command to the entry at the end of dst.
func AppendEncoded(dst, command []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(command))), command...)
}

func appendMessage(dst []byte, m message) []byte {
	size := m.SizeVT()
	dst = binary.AppendUvarint(dst, uint64(size))
	from := len(dst)
	dst = append(dst, make([]byte, size)...)
	if _, err := m.MarshalToSizedBufferVT(dst[from:]); err != nil {
		panic(fmt.Sprintf("entry: cannot encode a %T: %v", m, err))
	}
	return dst
}

// Entry is a decoded log entry.
type Entry struct {
	Header   *logv1.Header
	Commands []*logv1.Command
}

// Decode decodes an entry. The result does not refer to data, but the parts of a
// command share memory: keeping one part keeps all of the command's bytes.
func Decode(data []byte) (Entry, error) {
	if len(data) == 0 {
		return Entry{}, fmt.Errorf("%w: it is empty", ErrMalformed)
	}
	if data[0] != Version {
		return Entry{}, fmt.Errorf("%w %d; this version supports format %d", ErrVersion, data[0], Version)
	}
	raw, rest, err := next(data[1:])
	if err != nil {
		return Entry{}, err
	}
	e := Entry{Header: &logv1.Header{}}
	if err := e.Header.UnmarshalVT(raw); err != nil {
		return Entry{}, fmt.Errorf("%w: header: %w", ErrMalformed, err)
	}
	switch format := e.Header.GetFormat(); {
	case format == 0:
	case format > Format:
		return Entry{}, fmt.Errorf("%w: it has command format %d, but this version supports only %d and must be upgraded", ErrVersion, format, Format)
	case !bytes.HasPrefix(rest, sentinel):
		return Entry{}, fmt.Errorf("%w: no sentinel follows a header with a format", ErrMalformed)
	default:
		rest = rest[len(sentinel):]
	}
	commands := make([]logv1.Command, count(rest))
	e.Commands = make([]*logv1.Command, len(commands))
	for i := range commands {
		if raw, rest, err = next(rest); err != nil {
			return Entry{}, err
		}
		if err := commands[i].UnmarshalVTUnsafe(bytes.Clone(raw)); err != nil {
			return Entry{}, fmt.Errorf("%w: command %d: %w", ErrMalformed, i, err)
		}
		e.Commands[i] = &commands[i]
	}
	return e, nil
}

// count returns the number of parts of data, including a malformed last one.
func count(data []byte) (n int) {
	for err := error(nil); len(data) > 0 && err == nil; n++ {
		_, data, err = next(data)
	}
	return n
}

// next splits off the first length-prefixed part.
func next(data []byte) (part, rest []byte, err error) {
	length, n := binary.Uvarint(data)
	if n <= 0 || length > uint64(len(data)-n) {
		return nil, nil, fmt.Errorf("%w: a part is longer than the rest of the entry", ErrMalformed)
	}
	data = data[n:]
	return data[:length], data[length:], nil
}

// Internal gives a command the authority of the cluster itself, and returns it. No change of
// permissions makes such a command stale.
//
// floor is the shard's permission floor, which is 0 while authentication is disabled. The command
// then stays unmarked, because a replica whose version predates authentication rejects the field.
func Internal(command *logv1.Command, floor uint64) *logv1.Command {
	if floor > 0 {
		command.Rights = math.MaxUint64
	}
	return command
}
