package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/security/secure"
)

// muxConn is an accepted connection, listed in its Mux until it is closed.
type muxConn struct {
	net.Conn
	mux  *Mux
	head []byte // read while sniffing; Read returns it first
	once sync.Once

	mu    sync.Mutex // protects leave, and Conn from Close
	leave func()     // leaves the strangers; nil if it is not one of them
}

// enter does the TLS handshake, if there is one, and uses what comes of it.
func (c *muxConn) enter(ctx context.Context, gate secure.Gate) error {
	conn, _, err := gate.Enter(ctx, c.Conn)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Conn = conn
	return nil
}

// Certificate returns the certificate of the other side, nil if it has shown none.
func Certificate(conn net.Conn) *x509.Certificate {
	if c, ok := conn.(*muxConn); ok {
		conn = c.Conn
	}
	secured, ok := conn.(*tls.Conn)
	if !ok || len(secured.ConnectionState().PeerCertificates) == 0 {
		return nil
	}
	return secured.ConnectionState().PeerCertificates[0]
}

// setStranger marks the connection as a stranger's until leave is called.
func (c *muxConn) setStranger(leave func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leave = leave
}

// leaveStrangers removes the connection from the strangers, if it is one.
func (c *muxConn) leaveStrangers() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leave != nil {
		c.leave()
		c.leave = nil
	}
}

// Read returns the sniffed bytes before new ones. It must not be called concurrently.
func (c *muxConn) Read(p []byte) (int, error) {
	if len(c.head) > 0 {
		n := copy(p, c.head)
		c.head = c.head[n:]
		return n, nil
	}
	return c.Conn.Read(p)
}

// Close closes the connection. Further calls do nothing.
func (c *muxConn) Close() error {
	var err error
	c.once.Do(func() {
		c.mux.mu.Lock()
		delete(c.mux.mu.conns, c)
		c.mux.mu.Unlock()
		c.leaveStrangers()
		c.mu.Lock()
		conn := c.Conn
		c.mu.Unlock()
		err = conn.Close()
	})
	return err
}

// httpListener is the net.Listener for an http.Server.
type httpListener struct {
	addr    net.Addr
	conns   chan net.Conn // unbuffered: a connection is either taken or closed
	muxDone <-chan struct{}
	closed  chan struct{}
	once    sync.Once
}

var _ net.Listener = (*httpListener)(nil)

func newHTTPListener(addr net.Addr, muxDone <-chan struct{}) *httpListener {
	return &httpListener{
		addr:    addr,
		conns:   make(chan net.Conn),
		muxDone: muxDone,
		closed:  make(chan struct{}),
	}
}

// Accept waits for the next connection that is not Raft.
func (l *httpListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-l.muxDone:
		return nil, net.ErrClosed
	}
}

// Close ends Accept. Later HTTP connections are closed; Raft is not affected.
func (l *httpListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr returns the address of the first peer listener.
func (l *httpListener) Addr() net.Addr { return l.addr }

// hand passes a connection to Accept. It returns false if no Accept call takes it in
// time.
func (l *httpListener) hand(c net.Conn, timeout time.Duration) bool {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case l.conns <- c:
		return true
	case <-l.closed:
	case <-l.muxDone:
	case <-timer.C:
	}
	return false
}
