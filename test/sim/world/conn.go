//go:build linux && amd64

package world

import (
	"hash/crc32"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"time"
)

// window is how many unread bytes block a writer: the send and receive buffers together.
const window = 1 << 20

// segment is the data of one write, or the end of a stream.
type segment struct {
	arrives time.Duration
	data    []byte
	end     error
}

// conn is one end of a TCP connection. All times are true times.
type conn struct {
	owner   *Process
	address *net.TCPAddr
	peer    *conn

	incoming         []segment
	unread           int
	reset            time.Duration // when a reset arrives
	readBy, writeBy  time.Duration
	closed, shut     bool // shut: it sends no more
	readers, writers sleepers
}

func (n *network) newConn(owner *Process, address *net.TCPAddr) *conn {
	c := &conn{owner: owner, address: address, reset: never, readBy: never, writeBy: never}
	n.conns = append(n.conns, c)
	return c
}

func (c *conn) send(s segment) {
	from, to := c.owner.host, c.peer.owner.host
	s.arrives = from.arrival(to, Now())
	if earlier := c.peer.incoming; len(earlier) > 0 {
		s.arrives = max(s.arrives, earlier[len(earlier)-1].arrives)
	}
	if rate := from.links[to.address].BytesPerSecond; rate > 0 && s.arrives != never {
		s.arrives += time.Duration(len(s.data)) * time.Second / time.Duration(rate)
	}
	c.peer.receive(s)
}

func (c *conn) receive(s segment) {
	c.incoming, c.unread = append(c.incoming, s), c.unread+len(s.data)
	c.readers.wakeBy(c.incoming[0].arrives)
}

// expedite makes all incoming data arrive by a time.
func (c *conn) expedite(by time.Duration) {
	for i := range c.incoming {
		c.incoming[i].arrives = min(c.incoming[i].arrives, by)
		c.readers.wakeBy(by)
	}
}

func (c *conn) resetAt(at time.Duration) {
	c.reset = min(c.reset, at)
	c.readers.wakeBy(at)
	c.writers.wakeBy(at)
}

func (c *conn) failure(op string, err error) error {
	if errno, ok := err.(syscall.Errno); ok {
		err = os.NewSyscallError(op, errno)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.address, Addr: c.peer.address, Err: err}
}

// usable returns why an operation cannot proceed, or nil.
func (c *conn) usable(op string, deadline time.Duration) error {
	c.owner.host.world.caller()
	switch {
	case c.closed:
		return c.failure(op, net.ErrClosed)
	case Now() >= deadline:
		return c.failure(op, os.ErrDeadlineExceeded)
	}
	return nil
}

// next returns when the first incoming segment arrives. Nothing arrives after a reset.
func (c *conn) next() time.Duration {
	if len(c.incoming) == 0 || c.incoming[0].arrives > c.reset {
		return never
	}
	return c.incoming[0].arrives
}

func (c *conn) Read(p []byte) (n int, err error) {
	for {
		if err := c.usable("read", c.readBy); err != nil {
			return 0, err
		}
		for n < len(p) && c.next() <= Now() && c.incoming[0].end == nil {
			first := &c.incoming[0]
			copied := copy(p[n:], first.data)
			if n, first.data = n+copied, first.data[copied:]; len(first.data) == 0 {
				first.data, c.incoming = nil, c.incoming[1:]
			}
		}
		switch arrived := c.next() <= Now(); {
		case n > 0 || len(p) == 0:
			c.unread -= n
			c.peer.writers.wakeBy(0)
			return n, nil
		case arrived && c.incoming[0].end == io.EOF:
			return 0, io.EOF
		case arrived || c.reset <= Now():
			return 0, c.failure("read", syscall.ECONNRESET)
		}
		c.readers.sleepUntil(min(c.next(), c.reset, c.readBy))
	}
}

func (c *conn) Write(p []byte) (int, error) {
	for {
		switch err := c.usable("write", c.writeBy); {
		case err != nil || len(p) == 0:
			return 0, err
		case c.shut || c.reset <= Now():
			return 0, c.failure("write", syscall.EPIPE)
		case c.peer.closed:
			c.resetAt(c.owner.host.roundTrip(c.peer.owner.host))
			return len(p), nil
		case c.peer.unread < window:
			w := c.owner.host.world
			w.checksum = crc32.Update(w.checksum, crc32.IEEETable, p)
			c.send(segment{data: slices.Clone(p)})
			return len(p), nil
		}
		c.writers.sleepUntil(min(c.reset, c.writeBy))
	}
}

func (c *conn) CloseWrite() error {
	if !c.shut {
		c.shut = true
		c.send(segment{end: io.EOF})
	}
	return nil
}

func (c *conn) Close() error {
	err := c.usable("close", never)
	c.close()
	return err
}

func (c *conn) close() {
	w := c.owner.host.world
	w.conns = slices.DeleteFunc(w.conns, func(other *conn) bool { return other == c })
	c.closed, c.incoming = true, nil
	c.resetAt(0)
	c.peer.writers.wakeBy(0)
	_ = c.CloseWrite() // it cannot fail
}

// trueTime converts a deadline on the caller's clock.
func trueTime(t time.Time) time.Duration {
	if t.IsZero() {
		return never
	}
	left := time.Duration(sched.TrueSpan(int64(min(max(time.Until(t), 0), never/8))))
	return Now() + left
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.readBy = trueTime(t)
	c.readers.wakeBy(c.readBy)
	return c.usable("set", never)
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.writeBy = trueTime(t)
	c.writers.wakeBy(c.writeBy)
	return c.usable("set", never)
}

func (c *conn) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

func (c *conn) LocalAddr() net.Addr  { return c.address }
func (c *conn) RemoteAddr() net.Addr { return c.peer.address }
