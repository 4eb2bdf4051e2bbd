//go:build !race

package rawtcp

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// maxBytes limits one system call, because the runtime cannot preempt it.
const maxBytes = 128 << 10

// conn is a TCP connection with its own Read and Write. The runtime's poller still does the waiting.
type conn struct {
	*net.TCPConn
	raw syscall.RawConn
}

func wrap(tcp *net.TCPConn) net.Conn {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return tcp // it reports the error on first use
	}
	return &conn{TCPConn: tcp, raw: raw}
}

// NetConn returns the wrapped connection, as on a *tls.Conn.
func (c *conn) NetConn() net.Conn { return c.TCPConn }

// transfer is the progress of a Read or Write.
type transfer struct {
	buffer []byte
	done   int
	errno  syscall.Errno
}

// step makes a system call for the rest of the buffer, and reports whether the socket was ready.
func (t *transfer) step(trap, fd uintptr) (ready bool) {
	rest := t.buffer[t.done:]
	for {
		n, _, errno := syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(rest))), uintptr(len(rest)))
		switch errno {
		case syscall.EINTR:
			continue
		case syscall.EAGAIN:
			return false
		case 0:
			t.done += int(n)
		default:
			t.errno = errno
		}
		return true
	}
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return c.TCPConn.Read(p)
	}
	t := transfer{buffer: p[:min(len(p), maxBytes)]}
	err := c.raw.Read(func(fd uintptr) bool { return t.step(syscall.SYS_READ, fd) })
	if err = c.failure("read", err, t.errno); err == nil && t.done == 0 {
		return 0, io.EOF
	}
	return t.done, err
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if len(p) > maxBytes {
		return c.TCPConn.Write(p)
	}
	t := transfer{buffer: p}
	err := c.raw.Write(func(fd uintptr) bool {
		for t.step(syscall.SYS_WRITE, fd) {
			if t.errno != 0 || t.done == len(t.buffer) {
				return true
			}
		}
		return false
	})
	return t.done, c.failure("write", err, t.errno)
}

// failure returns the error that package net would: callers tell closed connections by its operation.
func (c *conn) failure(op string, polling error, errno syscall.Errno) error {
	cause := errors.Unwrap(polling)
	switch {
	case errno != 0:
		cause = os.NewSyscallError(op, errno)
	case cause == nil:
		return polling
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: cause}
}
