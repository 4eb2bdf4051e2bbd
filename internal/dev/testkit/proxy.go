package testkit

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// Proxy forwards TCP connections from a loopback port to servers. It is safe for concurrent use.
type Proxy struct {
	// Requests and Responses delay one direction.
	Requests, Responses Valve

	listener net.Listener
	tasks    sync.WaitGroup
	trips    atomic.Int64

	mu       sync.Mutex // protects the fields below
	targets  []string
	accepted int
	// open has the clients' connections, each with a function that ends its forwarding.
	open map[net.Conn]context.CancelFunc
}

// StartProxy starts a proxy that ends with the test. The targets are those of [Proxy.Route].
func StartProxy(t testing.TB, targets ...string) *Proxy {
	t.Helper()
	listener := Value(net.Listen("tcp", "127.0.0.1:0"))(t)
	p := &Proxy{listener: listener, targets: targets, open: make(map[net.Conn]context.CancelFunc)}
	p.tasks.Go(p.accept)
	t.Cleanup(func() {
		_ = listener.Close()
		p.Refuse()
		p.tasks.Wait()
	})
	return p
}

// Address returns the address at which the proxy listens.
func (p *Proxy) Address() *net.TCPAddr { return p.listener.Addr().(*net.TCPAddr) }

// URL returns the address as an http URL.
func (p *Proxy) URL() string { return "http://" + p.Address().String() }

// Route sends new connections to the targets in turn. A target is HOST:PORT or http://HOST:PORT.
func (p *Proxy) Route(targets ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.targets = targets
}

// Disconnect closes all connections, and returns their number.
func (p *Proxy) Disconnect() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	count := len(p.open)
	for client, cancel := range p.open {
		cancel()
		_ = client.Close()
	}
	clear(p.open)
	return count
}

// Refuse closes all connections, and also new ones until the next Route.
func (p *Proxy) Refuse() {
	p.Route()
	p.Disconnect()
}

// Cut partitions the network: nothing arrives on either side, not even the end of a connection,
// and new connections stay silent.
func (p *Proxy) Cut() {
	p.Requests.Shut()
	p.Responses.Shut()
}

// Heal ends a Cut. What was sent meanwhile arrives, as TCP retransmits lost packets.
func (p *Proxy) Heal() {
	p.Responses.Open()
	p.Requests.Open()
}

// Passes reports whether both directions are open.
func (p *Proxy) Passes() bool { return p.Requests.isOpen() && p.Responses.isOpen() }

// Accepted returns the number of connections so far.
func (p *Proxy) Accepted() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accepted
}

// RoundTrips returns how often a server has responded to new bytes from its client.
func (p *Proxy) RoundTrips() int64 { return p.trips.Load() }

func (p *Proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.tasks.Go(func() { p.forward(client) })
	}
}

// admit registers a connection and returns its target, or "" if there is none.
func (p *Proxy) admit(client net.Conn, cancel context.CancelFunc) (target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.targets) > 0 {
		target = p.targets[p.accepted%len(p.targets)]
	}
	p.accepted++
	p.open[client] = cancel
	return strings.TrimPrefix(target, "http://")
}

func (p *Proxy) release(client net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, client)
	_ = client.Close()
}

// forward serves one connection until both sides have ended it.
func (p *Proxy) forward(client net.Conn) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	target := p.admit(client, cancel)
	defer p.release(client)
	if target == "" || !p.Requests.pass(ctx, 0) {
		return
	}
	server, err := (&net.Dialer{}).DialContext(ctx, "tcp", target)
	if err != nil {
		return // the client sees a closed connection
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	defer func() { _ = server.Close() }()
	var asked atomic.Bool
	var requests sync.WaitGroup
	requests.Go(func() { pump(ctx, server, client, &p.Requests, func() { asked.Store(true) }) })
	pump(ctx, client, server, &p.Responses, func() {
		if asked.Swap(false) {
			p.trips.Add(1)
		}
	})
	requests.Wait()
}

// pump forwards what one side sends, and that it has ended.
func pump(ctx context.Context, to, from net.Conn, valve *Valve, received func()) {
	buffer := make([]byte, 32<<10)
	for {
		n, end := from.Read(buffer)
		if n > 0 {
			received()
		}
		if !valve.pass(ctx, n) {
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			_ = from.Close() // nobody reads it any more
			return
		}
		if end != nil {
			_ = to.(interface{ CloseWrite() error }).CloseWrite()
			return
		}
	}
}
