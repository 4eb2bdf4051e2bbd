// Package relay is a network between clients and a server, for tests that cut it.
package relay

import (
	"context"
	"net"
	"sync"
)

// Relay passes TCP connections on to a server. After Cut, nothing arrives any more on
// either side, not even that a connection was closed. What was sent arrives after Heal, as
// TCP repeats lost packets. A connection that is opened meanwhile stays silent.
type Relay struct {
	listener net.Listener
	to       string
	tasks    sync.WaitGroup
	closed   context.Context
	close    context.CancelFunc

	mu     sync.Mutex    // protects healed
	healed chan struct{} // closed unless the network is cut
}

// Listen starts a relay on a free loopback port to the server at an address.
func Listen(to string) (*Relay, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	r := &Relay{listener: listener, to: to, healed: make(chan struct{})}
	r.closed, r.close = context.WithCancel(context.Background())
	close(r.healed)
	r.tasks.Go(r.accept)
	return r, nil
}

// Address is where clients find the relay.
func (r *Relay) Address() string { return r.listener.Addr().String() }

// Cut loses what is sent from now on.
func (r *Relay) Cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.passesLocked() {
		r.healed = make(chan struct{})
	}
}

// Heal ends a Cut.
func (r *Relay) Heal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.passesLocked() {
		close(r.healed)
	}
}

// Passes reports whether the network is not cut.
func (r *Relay) Passes() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.passesLocked()
}

func (r *Relay) passesLocked() bool {
	select {
	case <-r.healed:
		return true
	default:
		return false
	}
}

// Close ends all connections and the relay.
func (r *Relay) Close() {
	r.close()
	_ = r.listener.Close()
	r.tasks.Wait()
}

func (r *Relay) accept() {
	for {
		client, err := r.listener.Accept()
		if err != nil {
			return
		}
		r.tasks.Go(func() { r.carry(client) })
	}
}

// carry passes one connection on until both sides have ended it.
func (r *Relay) carry(client net.Conn) {
	defer context.AfterFunc(r.closed, func() { _ = client.Close() })()
	defer func() { _ = client.Close() }()
	if !r.wait() {
		return
	}
	server, err := (&net.Dialer{}).DialContext(r.closed, "tcp", r.to)
	if err != nil {
		return
	}
	defer context.AfterFunc(r.closed, func() { _ = server.Close() })()
	defer func() { _ = server.Close() }()
	var answers sync.WaitGroup
	answers.Go(func() { r.copy(client, server) })
	r.copy(server, client)
	answers.Wait()
}

// copy passes on what one side sends, and that it has ended.
func (r *Relay) copy(to, from net.Conn) {
	buffer := make([]byte, 32<<10)
	for {
		n, end := from.Read(buffer)
		if !r.wait() {
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			_ = from.Close() // nobody reads it any more
			return
		}
		if end != nil {
			_ = to.(*net.TCPConn).CloseWrite()
			return
		}
	}
}

// wait waits until the network is healed. It returns false if the relay is closed first.
func (r *Relay) wait() bool {
	r.mu.Lock()
	healed := r.healed
	r.mu.Unlock()
	select {
	case <-healed:
		return true
	case <-r.closed.Done():
		return false
	}
}
