package listener

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

// recentInput is longer than a busy server needs to notice the end of a request, and shorter than any
// timeout by which it closes a silent connection.
const recentInput = 10 * time.Second

// resetOnWindows is WSAECONNRESET.
const resetOnWindows = syscall.Errno(10054)

// Tracked is a connection that can tell whether its peer ended a request, or a timeout did. net/http
// cancels the request's context in the same way for both.
//
// A peer ends a request by sending something: a FIN, a reset, a TLS alert or an HTTP/2 frame. A timeout
// follows a long silence, or is reported by the kernel.
type Tracked struct {
	net.Conn
	opened time.Time
	input  atomic.Int64 // the time from opened to the last input
	failed atomic.Bool
}

// Track wraps a connection. It belongs below TLS.
func Track(conn net.Conn) *Tracked { return &Tracked{Conn: conn, opened: time.Now()} }

// TrackedUnder returns the Tracked under wrappers that have the method NetConn, or nil if there is none.
func TrackedUnder(conn net.Conn) *Tracked {
	for {
		switch c := conn.(type) {
		case *Tracked:
			return c
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		default:
			return nil
		}
	}
}

// EndedByPeer reports whether the peer is the cause of a request that has just been canceled. It is false for nil.
func (c *Tracked) EndedByPeer() bool {
	return c != nil && !c.failed.Load() && time.Since(c.opened)-time.Duration(c.input.Load()) < recentInput
}

// Read implements net.Conn.
func (c *Tracked) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.received()
	} else if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) { // net/http interrupts reads by deadlines
		c.note(err)
	}
	return n, err
}

// Write implements net.Conn.
func (c *Tracked) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if n == 0 && err != nil {
		c.note(err)
	}
	return n, err
}

// CloseWrite ends what is sent. Without it, net/http and pipelines could not let clients
// read the last response before the connection ends.
func (c *Tracked) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

func (c *Tracked) received() { c.input.Store(int64(time.Since(c.opened))) }

func (c *Tracked) note(err error) {
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE), errors.Is(err, resetOnWindows):
		c.received()
	case !errors.Is(err, net.ErrClosed):
		c.failed.Store(true)
	}
}
