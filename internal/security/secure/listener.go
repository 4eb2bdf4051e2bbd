package secure

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/net/listener"
)

const (
	// handshakeTimeout bounds the TLS handshake of a client.
	handshakeTimeout = 5 * time.Second
	// maxHandshakes is how many handshakes there may be at a time. One more closes the
	// oldest.
	maxHandshakes = 1024
)

// Listener returns a listener for the connections that have come through the gate. Each
// handshake has its own goroutine, so no client holds up others.
func (g Gate) Listener(l net.Listener) net.Listener {
	if g.TLS == nil {
		return l
	}
	e := &entrance{Listener: l, gate: g, waiting: listener.NewPending(maxHandshakes), conns: make(chan net.Conn), failed: make(chan error)}
	e.open, e.end = context.WithCancel(context.Background())
	e.work.Go(e.accept)
	return e
}

type entrance struct {
	net.Listener
	gate    Gate
	waiting *listener.Pending

	conns  chan net.Conn
	failed chan error // of the listener
	open   context.Context
	end    context.CancelFunc
	work   sync.WaitGroup
}

func (e *entrance) accept() {
	for {
		conn, err := e.Listener.Accept()
		if err != nil {
			select {
			case e.failed <- err:
				continue
			case <-e.open.Done():
				return
			}
		}
		leave, _ := e.waiting.Add(conn)
		e.work.Go(func() {
			defer leave()
			e.admit(conn, leave)
		})
	}
}

func (e *entrance) admit(conn net.Conn, leave func()) {
	ctx, cancel := context.WithTimeout(e.open, handshakeTimeout)
	defer cancel()
	ready, _, err := e.gate.Enter(ctx, conn)
	if err != nil {
		return
	}
	leave()
	select {
	case e.conns <- ready:
	case <-e.open.Done():
		_ = conn.Close()
	}
}

// Accept returns the next connection that has done its handshake.
func (e *entrance) Accept() (net.Conn, error) {
	select {
	case conn := <-e.conns:
		return conn, nil
	case err := <-e.failed:
		return nil, err
	case <-e.open.Done():
		return nil, net.ErrClosed
	}
}

// Close also ends all handshakes, and waits for them.
func (e *entrance) Close() error {
	e.end()
	err := e.Listener.Close()
	e.work.Wait()
	return err
}
