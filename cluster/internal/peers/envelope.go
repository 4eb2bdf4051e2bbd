package peers

import (
	"encoding/binary"
	"io"
)

// envelopePrefix is the size of the flags and the length that precede each message of a Connect stream.
const envelopePrefix = 5

// wholeMessages is the request body of a Connect stream that returns the prefix of a message together
// with its data. Connect writes them separately, and net/http would send a packet for each.
type wholeMessages struct {
	io.ReadCloser
	// left is the number of unread bytes of the current message.
	left int
}

// Read implements io.Reader. It never waits for the next message while it has bytes of this one.
func (b *wholeMessages) Read(p []byte) (n int, err error) {
	if b.left == 0 {
		if n, err = io.ReadFull(b.ReadCloser, p[:min(len(p), envelopePrefix)]); err != nil {
			return n, err
		}
		if n < envelopePrefix {
			return n, io.ErrShortBuffer
		}
		if b.left = int(binary.BigEndian.Uint32(p[1:])); b.left == 0 {
			return n, nil
		}
	}
	data, err := b.ReadCloser.Read(p[n:min(len(p), n+b.left)])
	b.left -= data
	return n + data, err
}
