package transport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/conclavehq/conclave/internal/format/starts"
)

// maxNameLen is the longest node name that fits a handshake, in bytes.
const maxNameLen = 255

// Hello identifies a node at the start of a connection.
type Hello struct {
	// ClusterID is the same on every node of a cluster and differs between
	// clusters.
	ClusterID uint64
	// Name is the node's name, unique in its cluster. 1 to 255 bytes of UTF-8.
	Name string
	// Incarnation is drawn at random when the data directory is created. A node
	// that lost its disk therefore cannot pass as its old self (Promise S2).
	Incarnation uint64
	// Generation counts how often a node of this name was replaced.
	Generation uint64
	// Start counts the process's starts with this data directory.
	Start uint64
	// Starts has the random numbers of the latest starts.
	Starts Starts
	// Format is the newest command format that the node knows.
	Format uint32
}

// Starts are the random numbers of a process's latest starts, the newest first, padded
// with 0.
type Starts [starts.Kept]uint64

// String names the node for logs and reasons.
func (h Hello) String() string {
	return fmt.Sprintf("node %q of cluster %016x (incarnation %016x, generation %d)",
		h.Name, h.ClusterID, h.Incarnation, h.Generation)
}

func (h Hello) validate() error {
	if h.Name == "" || len(h.Name) > maxNameLen || !utf8.ValidString(h.Name) {
		return fmt.Errorf("transport: a node name must be 1 to %d bytes of UTF-8", maxNameLen)
	}
	return nil
}

func (h Hello) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, h.ClusterID)
	b = binary.BigEndian.AppendUint64(b, h.Incarnation)
	b = binary.BigEndian.AppendUint64(b, h.Generation)
	b = appendText(b, h.Name)
	b = binary.BigEndian.AppendUint64(b, h.Start)
	for _, nonce := range h.Starts {
		b = binary.BigEndian.AppendUint64(b, nonce)
	}
	return binary.BigEndian.AppendUint32(b, h.Format)
}

// parseHello ignores bytes after the known fields, where later versions add theirs. The hello
// of a node that is too old may end after the name. It gets format 0, so that its rejection can name the cause.
func parseHello(b []byte) (Hello, error) {
	if len(b) < 24 {
		return Hello{}, errShortHandshake
	}
	h := Hello{
		ClusterID:   binary.BigEndian.Uint64(b),
		Incarnation: binary.BigEndian.Uint64(b[8:]),
		Generation:  binary.BigEndian.Uint64(b[16:]),
	}
	name, rest, err := cutText(b[24:])
	if err != nil {
		return Hello{}, err
	}
	h.Name = name
	if len(rest) >= 8+8*len(h.Starts)+4 {
		h.Start = binary.BigEndian.Uint64(rest)
		for i := range h.Starts {
			h.Starts[i] = binary.BigEndian.Uint64(rest[8+8*i:])
		}
		h.Format = binary.BigEndian.Uint32(rest[8+8*len(h.Starts):])
	}
	return h, h.validate()
}

// verdict is the accepting node's verdict. The numbers are part of the protocol.
type verdict uint8

const (
	accepted verdict = 1
	refused  verdict = 2 // permanently: the peer's data does not match our records
	notNow   verdict = 3 // the peer may try again
)

// maxReasonLen keeps an answer within its 4 KiB.
const maxReasonLen = 1024

// answer is the accepting node's part of the handshake.
type answer struct {
	verdict verdict
	reason  string // for people; empty when accepted
	from    Hello
}

func (a answer) appendTo(b []byte) []byte {
	reason := a.reason
	if len(reason) > maxReasonLen {
		reason = reason[:maxReasonLen]
	}
	b = append(b, byte(a.verdict))
	b = appendText(b, reason)
	return a.from.appendTo(b)
}

func parseAnswer(b []byte) (answer, error) {
	if len(b) < 1 {
		return answer{}, errShortHandshake
	}
	a := answer{verdict: verdict(b[0])}
	if a.verdict < accepted || a.verdict > notNow {
		return answer{}, fmt.Errorf("unknown verdict %d", a.verdict)
	}
	reason, rest, err := cutText(b[1:])
	if err != nil {
		return answer{}, err
	}
	a.reason = reason
	a.from, err = parseHello(rest)
	return a, err
}

var errShortHandshake = errors.New("truncated handshake message")

func appendText(b []byte, s string) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(s)))
	return append(b, s...)
}

func cutText(b []byte) (text string, rest []byte, err error) {
	if len(b) < 2 {
		return "", nil, errShortHandshake
	}
	n := int(binary.BigEndian.Uint16(b))
	if len(b)-2 < n {
		return "", nil, errShortHandshake
	}
	return string(b[2 : 2+n]), b[2+n:], nil
}
