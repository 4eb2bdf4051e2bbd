// Package connlimit counts the connections of clients, over all of a node's ports, against the node's budget. It
// also divides the process's file descriptors between clients, peers and the node's own files.
package connlimit

import (
	"net"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/net/listener"
	"github.com/conclavehq/conclave/internal/net/rawtcp"
)

// Limiter counts the connections that it accepted. It is safe for concurrent use.
type Limiter struct {
	budget   *budget.Node
	rejected atomic.Int64
	log      zerolog.Logger
}

// New returns a limiter. It logs each connection that the budget does not admit.
func New(within *budget.Node, log zerolog.Logger) *Limiter { return &Limiter{budget: within, log: log} }

// Open returns how many connections are admitted.
func (d *Limiter) Open() int64 {
	open, _ := d.budget.Connections()
	return open
}

// Rejected returns how many connections were not admitted when they arrived.
func (d *Limiter) Rejected() int64 { return d.rejected.Load() }

// Guard returns a listener whose connections count against the budget. TLS is up to the caller.
func (d *Limiter) Guard(l net.Listener, tls bool) net.Listener {
	guarded := &guardedListener{Listener: listener.Retrying(l, func(err error) { d.log.Error().Err(err).Msg(listener.AcceptFailed) }), limiter: d}
	if tls {
		guarded.extra = budget.TLSBytes
	}
	return guarded
}

type guardedListener struct {
	net.Listener
	limiter *Limiter
	// extra is added to the cost of each connection.
	extra int
}

// Accept returns the next connection, which may be provisional.
func (l *guardedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	limitUnsent(conn)
	counted := &countedConn{Tracked: listener.Track(rawtcp.Wrap(conn))}
	counted.share = l.limiter.budget.Accept(l.extra, func() { _ = conn.Close() })
	if !counted.share.Admitted() {
		l.limiter.rejected.Add(1)
		l.limiter.log.Warn().Int64("open", l.limiter.Open()).Stringer("from", conn.RemoteAddr()).
			Msg("connection rejected: too many client connections; it may only renew and release")
	}
	return counted, nil
}

// countedConn is a connection that is counted until it is closed.
type countedConn struct {
	*listener.Tracked
	share *budget.Conn
}

// NetConn returns the wrapped connection.
func (g *countedConn) NetConn() net.Conn { return g.Tracked }

// Budget returns the connection's share of the budget.
func (g *countedConn) Budget() *budget.Conn { return g.share }

// Write counts as progress of all messages on the connection.
func (g *countedConn) Write(p []byte) (int, error) {
	n, err := g.Tracked.Write(p)
	g.share.Sent(n)
	return n, err
}

// Close closes the connection, and stops counting it.
func (g *countedConn) Close() error {
	g.share.Close()
	return g.Conn.Close()
}

const (
	// maxClients is how many connections all clients together may have to a node.
	maxClients = 10_000
	// maxPeers is how many connections the other nodes may have to its peer port.
	maxPeers = 1000
)

// Limits returns how many connections clients and the other nodes may have. It leaves a
// quarter of the process's descriptors for the node's own files.
func Limits() (clients, peers int) {
	files := descriptors()
	return min(maxClients, max(1, files/2)), min(maxPeers, max(1, files/4))
}

// CachedFiles returns how many tables and blob files all replicas together may keep open. It is half of that
// quarter; the rest is for the Raft log, the manifests and the files that are in use.
func CachedFiles() int { return min(max(descriptors()/8, 16), 8192) }
