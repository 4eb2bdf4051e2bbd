package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/net/listener"
	"github.com/conclavehq/conclave/internal/stats"
)

// magic starts a Raft connection. No HTTP request or TLS record starts with it.
const magic = "CNCLVR1\n"

// Mux shares the peer port between Raft and HTTP. It runs from [Listen] to Close, even
// while no Raft transport is attached: HTTP works before Raft does.
type Mux struct {
	cfg  MuxConfig
	log  zerolog.Logger
	http *httpListener
	done chan struct{} // closed by Close
	wg   sync.WaitGroup

	// handshakes has the connections in their handshake.
	handshakes *listener.Pending
	// strangers has the HTTP connections that are not known to be a peer's.
	strangers *listener.Pending

	listeners []net.Listener
	trips     roundTrips
	traffic   sync.Map // of *stats.Peer, by node name

	mu struct {
		sync.Mutex
		closed bool
		conns  map[*muxConn]struct{} // every open connection, HTTP included
		raft   *Transport            // nil while Raft is not running
	}
}

// Listen starts to serve the listeners and takes ownership of them. A TLS handshake runs
// in the connection's own goroutine, with the same deadline.
func Listen(cfg MuxConfig, listeners ...net.Listener) (*Mux, error) {
	if len(listeners) == 0 {
		return nil, errors.New("transport: no listener for the peer port")
	}
	m := &Mux{
		cfg:       cfg.withDefaults(),
		log:       quiet(cfg.Log),
		done:      make(chan struct{}),
		listeners: make([]net.Listener, len(listeners)),
	}
	m.handshakes = listener.NewPending(m.cfg.MaxHandshakes)
	m.strangers = listener.NewPending(m.cfg.MaxStrangers)
	m.http = newHTTPListener(listeners[0].Addr(), m.done)
	m.mu.conns = make(map[*muxConn]struct{})

	for i, ln := range listeners {
		ln = listener.Retrying(ln, func(err error) { m.log.Error().Err(err).Msg(listener.AcceptFailed) })
		m.listeners[i] = ln
		m.wg.Go(func() { m.accept(ln) })
	}
	return m, nil
}

// HTTP returns the listener for connections other than Raft's. The caller runs an
// http.Server on it, with its own timeouts.
func (m *Mux) HTTP() net.Listener { return m.http }

// RoundTrip returns the network's round trip to a quorum as of when this node last led a shard, 0 if it
// never did.
func (m *Mux) RoundTrip() time.Duration { return time.Duration(m.trips.quorum.Load()) }

// Close closes the listeners and every connection, HTTP included, and waits for
// all goroutines of the Mux.
func (m *Mux) Close() error {
	m.mu.Lock()
	if m.mu.closed {
		m.mu.Unlock()
		m.wg.Wait()
		return nil
	}
	m.mu.closed = true
	conns := make([]*muxConn, 0, len(m.mu.conns))
	for c := range m.mu.conns {
		conns = append(conns, c)
	}
	m.mu.Unlock()

	close(m.done)
	var err error
	for _, ln := range m.listeners {
		err = errors.Join(err, ln.Close())
	}
	for _, c := range conns {
		_ = c.Close()
	}
	m.wg.Wait()
	return err
}

// sniff detects a connection's protocol and passes the connection on. It calls leave
// once the connection is identified.
func (m *Mux) sniff(c *muxConn, leave func()) {
	defer leave()

	tune(c.Conn)
	deadline := time.Now().Add(m.cfg.HandshakeTimeout)
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	if err := c.enter(ctx, m.cfg.Gate); err != nil {
		_ = c.Close()
		return
	}
	_ = c.SetDeadline(deadline)
	head := make([]byte, len(magic))
	if _, err := io.ReadFull(c.Conn, head); err != nil {
		_ = c.Close()
		return
	}
	if string(head) == magic {
		if raft := m.raft(); raft != nil {
			raft.serve(c, leave)
		}
		_ = c.Close()
		return
	}
	c.head = head
	_ = c.SetDeadline(time.Time{})
	m.admitStranger(c)
	if !m.http.hand(c, time.Until(deadline)) {
		_ = c.Close()
	}
}

// admitStranger adds an HTTP connection to the strangers. Without their limit, idle
// connections of strangers could leave no room for peers.
func (m *Mux) admitStranger(c *muxConn) {
	leave, pushed := m.strangers.Add(c)
	c.setStranger(leave)
	if pushed {
		m.log.Warn().Int("limit", m.cfg.MaxStrangers).
			Msg("too many unauthenticated connections on the peer port: closed the oldest")
	}
}

// Know marks a connection from [Mux.HTTP] as a peer's, so that it is not closed to make
// room for others. It ignores other connections, may be called repeatedly, and is safe
// for concurrent use.
func (m *Mux) Know(conn net.Conn) {
	if c, ok := conn.(*muxConn); ok && c.mux == m {
		c.leaveStrangers()
	}
}

func (m *Mux) raft() *Transport {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.raft
}

// attach makes t the receiver of Raft connections. Until then they are closed, and
// their dialers retry.
func (m *Mux) attach(t *Transport) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.mu.closed:
		return net.ErrClosed
	case m.mu.raft != nil:
		return errors.New("transport: the peer port already carries a Raft transport")
	}
	m.mu.raft = t
	return nil
}

func (m *Mux) detach(t *Transport) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.raft == t {
		m.mu.raft = nil
	}
}

// Traffic returns the counters of the Raft traffic with a member.
func (m *Mux) Traffic(node string) *stats.Peer {
	counters, ok := m.traffic.Load(node)
	if !ok {
		counters, _ = m.traffic.LoadOrStore(node, new(stats.Peer))
	}
	peer, _ := counters.(*stats.Peer)
	return peer
}
