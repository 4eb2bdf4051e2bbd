package wire

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Protocol is the Upgrade header with which a GET for the procedure's path turns an
// HTTP/1.1 connection into a pipeline.
const Protocol = "conclave-pipeline"

// JSONProtocol is Protocol for a pipeline whose messages are JSON.
const JSONProtocol = Protocol + "-json"

// ErrTooLarge means that a message is larger than the connection's limit.
var ErrTooLarge = errors.New("wire: the message is too large")

const (
	// A message follows a byte of flags, which is 0, and four bytes of length, as in a
	// stream of Connect.
	headBytes = 5
	// keptBytes is the largest send buffer that is kept for reuse.
	keptBytes = 128 << 10
	// readerBytes is the size of the read buffer. Larger messages bypass it.
	readerBytes = 1 << 10
	// pieceBytes is how much of a large message must pass within the patience.
	pieceBytes = 64 << 10
	// A deadline is renewed after 1/renewals of the patience, not each time, because it
	// costs a lock and a timer.
	renewals = 4
)

// buffers has send buffers, so that an idle connection has none.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Meter observes the messages of a Conn.
type Meter interface {
	// Arriving is called before a message of size bytes is read. Its error ends Receive.
	Arriving(size int) error
	// Received and Sent are called for each piece of a message.
	Received(bytes int)
	Sent(bytes int)
}

// Conn carries messages over its own connection, because HTTP/2 would cost four goroutines
// a message on either side. One goroutine may send while another one receives. Close may
// be called at any time.
type Conn struct {
	// Meter, if set before the first message, observes the connection.
	Meter Meter

	conn     net.Conn
	in       *bufio.Reader
	most     int // bytes of a received message
	patience time.Duration
	// read and write are when the deadlines were set.
	read, write time.Time
	// data is what has arrived of a message of size bytes; size is 0 between messages.
	data  []byte
	size  int
	reads atomic.Uint64
	// unsent is the error of a failed send, after which part of a message may be sent.
	unsent error
}

// NewConn returns a Conn for an upgraded connection. in has what was already read from it,
// or is nil. Received messages may have at most most bytes. Receive or Send fails if
// nothing arrives, or nothing can be sent, for patience or up to a quarter longer. For a
// large message, that applies to each piece.
func NewConn(conn net.Conn, in *bufio.Reader, most int, patience time.Duration) *Conn {
	var rest io.Reader = conn
	if in != nil && in.Buffered() > 0 {
		early, _ := in.Peek(in.Buffered())
		rest = io.MultiReader(bytes.NewReader(bytes.Clone(early)), conn)
	}
	return &Conn{conn: conn, in: bufio.NewReaderSize(rest, readerBytes), most: most, patience: patience}
}

// Send sends a message, in one write unless it is large. After an error, all further
// sends fail.
func (c *Conn) Send(m Message) error { return c.SendAfter(nil, m) }

// SendAfter sends preface unchanged, then a message.
func (c *Conn) SendAfter(preface []byte, m Message) error {
	if c.unsent != nil {
		return c.unsent
	}
	var head [headBytes]byte
	from := len(preface)
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	out := append(append((*buffer)[:0], preface...), head[:]...)
	out, err := Append(out, m)
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint32(out[from+1:], uint32(len(out)-from-headBytes))
	if cap(out) <= keptBytes {
		*buffer = out
	}
	for len(out) > 0 && c.unsent == nil {
		piece := out[:min(len(out), pieceBytes)]
		out = out[len(piece):]
		if deadline, due := c.renewed(&c.write); due {
			c.unsent = c.conn.SetWriteDeadline(deadline)
		}
		if c.unsent == nil {
			_, c.unsent = c.conn.Write(piece)
		}
		if c.Meter != nil {
			c.Meter.Sent(len(piece))
		}
	}
	return c.unsent
}

// renewed returns a new deadline if one is due.
func (c *Conn) renewed(since *time.Time) (deadline time.Time, due bool) {
	now := time.Now()
	if now.Sub(*since) <= c.patience/renewals {
		return time.Time{}, false
	}
	*since = now
	return now.Add(c.patience + c.patience/renewals), true
}

// Receive waits for a message, which shares no memory with others. The error is io.EOF if
// the connection ended between messages, and wraps ErrTooLarge if the message is too
// large to be read.
func (c *Conn) Receive(m Message) error {
	return c.receive(m, func() error {
		deadline, due := c.renewed(&c.read)
		if !due {
			return nil
		}
		return c.conn.SetReadDeadline(deadline)
	})
}

// ReceiveBefore is Receive, but ends at a time, or when ctx is done and Interrupt is called, with an
// error that matches os.ErrDeadlineExceeded. What has arrived of the message is kept for the next
// call.
func (c *Conn) ReceiveBefore(ctx context.Context, until time.Time, m Message) error {
	c.read = time.Time{} // so that Receive sets its own deadline again
	if err := c.conn.SetReadDeadline(until); err != nil {
		return err
	}
	if ctx.Err() != nil { // only now: Interrupt may have come before the deadline
		return os.ErrDeadlineExceeded
	}
	return c.receive(m, func() error { return nil })
}

// Interrupt ends a ReceiveBefore whose context is done.
func (c *Conn) Interrupt() { _ = c.conn.SetReadDeadline(time.Unix(1, 0)) }

// Reads returns a count that grows when a message or a part of one arrives. It is safe for concurrent use.
func (c *Conn) Reads() uint64 { return c.reads.Load() }

// receive reads a message; extend is called before each piece.
func (c *Conn) receive(m Message, extend func() error) error {
	if c.size == 0 {
		if c.in.Buffered() < headBytes {
			if err := extend(); err != nil {
				return err
			}
		}
		head, err := c.in.Peek(headBytes)
		if err == io.EOF && len(head) > 0 {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return err
		}
		size := binary.BigEndian.Uint32(head[1:])
		if head[0] != 0 {
			return fmt.Errorf("wire: unknown flags %#x", head[0])
		}
		if uint64(size) > uint64(c.most) {
			return fmt.Errorf("%w: %d bytes, at most %d are allowed", ErrTooLarge, size, c.most)
		}
		if c.Meter != nil {
			if err := c.Meter.Arriving(int(size)); err != nil {
				return err
			}
		}
		_, _ = c.in.Discard(headBytes)
		c.reads.Add(1)
		// The buffer grows with the data that arrives, not with the length that was sent.
		c.size, c.data = int(size), make([]byte, 0, min(size, pieceBytes))
	}
	for len(c.data) < c.size {
		have := len(c.data)
		if have%pieceBytes == 0 || c.read.IsZero() {
			if err := extend(); err != nil {
				return err
			}
		}
		more := min(c.size-have, pieceBytes-have%pieceBytes)
		c.data = slices.Grow(c.data, more)
		n, err := c.in.Read(c.data[have : have+more])
		c.reads.Add(uint64(n))
		if c.data = c.data[:have+n]; c.Meter != nil {
			c.Meter.Received(n)
		}
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return fmt.Errorf("wire: truncated message: %w", err)
		}
	}
	data := c.data
	c.size, c.data = 0, nil
	return Decode(data, m)
}

// Leave closes the sending side, and discards what still arrives until the other side
// closes, too, or atMost has passed. Otherwise unread data would reset the connection, and
// what was sent last could be lost. received must be closed when no goroutine receives any
// longer. The caller must still call Close.
func (c *Conn) Leave(received <-chan struct{}, atMost time.Duration) {
	half, ok := c.conn.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		return
	}
	until := time.Now().Add(atMost)
	timer := time.NewTimer(atMost)
	defer timer.Stop()
	select {
	case <-received:
	case <-timer.C:
		return
	}
	if c.conn.SetReadDeadline(until) == nil {
		_, _ = io.Copy(io.Discard, c.conn)
	}
}

// Close closes the connection. Pending sends and receives fail.
func (c *Conn) Close() error { return c.conn.Close() }
