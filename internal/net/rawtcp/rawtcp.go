// Package rawtcp reads and writes TCP connections without waking the Go runtime's monitor thread.
//
// The runtime treats every system call as one that may block. In a process that was idle, the call
// wakes the monitor thread, which then polls every 20 µs until the process is idle again. A lightly
// loaded node is idle between most messages, so this is a large part of the cost of a read. Sockets are
// non-blocking and need no monitor.
//
// The package has no effect outside of Linux, nor with the race detector, which infers the order of
// goroutines from the standard library's reads and writes.
package rawtcp

import (
	"context"
	"net"
	"runtime"
)

// Wrap returns a connection that behaves like conn. Only TCP connections are wrapped, and none with
// a single CPU: there, other requests must not wait for the monitor to preempt a long one.
func Wrap(conn net.Conn) net.Conn {
	if tcp, ok := conn.(*net.TCPConn); ok && runtime.GOMAXPROCS(0) > 1 {
		return wrap(tcp)
	}
	return conn
}

// Dial opens a TCP connection and wraps it.
func Dial(ctx context.Context, dialer *net.Dialer, address string) (net.Conn, error) {
	conn, err := dialer.DialContext(ctx, "tcp", address)
	return Wrap(conn), err
}
