// Package connlimit limits how many connections clients have to a node, over all of its
// ports. Connections beyond the limit get an error and are closed, because the others,
// and the node's own files, need the descriptors. It calls internal/net/listener,
// internal/net/rawtcp and internal/security/secure.
package connlimit

import (
	"net"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/net/listener"
	"github.com/conclavehq/conclave/internal/net/rawtcp"
	"github.com/conclavehq/conclave/internal/security/secure"
)

// Limiter counts the connections that it accepted. It is safe for concurrent use.
type Limiter struct {
	limit    int64
	open     atomic.Int64
	rejected atomic.Int64
	log      zerolog.Logger
	// leaving has the rejected connections that have not got their response yet.
	leaving *listener.Pending
}

// New returns a limiter for at most limit connections at a time. It logs each one that it
// rejects.
func New(limit int, log zerolog.Logger) *Limiter {
	return &Limiter{limit: int64(limit), log: log, leaving: listener.NewPending(min(maxLeaving, limit/8))}
}

// Open returns how many connections are open.
func (d *Limiter) Open() int64 { return d.open.Load() }

// Used returns the share of the limit that is in use.
func (d *Limiter) Used() float64 { return float64(d.open.Load()) / float64(d.limit) }

// Rejected returns how many connections were rejected.
func (d *Limiter) Rejected() int64 { return d.rejected.Load() }

// Guard returns a listener that accepts connections within the limit. TLS is up to the
// caller, but for rejected connections, which get their response through the gate.
func (d *Limiter) Guard(l net.Listener, gate secure.Gate) net.Listener {
	gate.Protocols, gate.Refused = []string{"http/1.1"}, func(net.Addr, error) {} // already logged
	return &guardedListener{Listener: listener.Retrying(l, func(err error) { d.log.Error().Err(err).Msg(listener.AcceptFailed) }), limiter: d, gate: gate}
}

type guardedListener struct {
	net.Listener
	limiter *Limiter
	gate    secure.Gate
}

// Accept returns the next connection within the limit.
func (l *guardedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l.limiter.open.Add(1) <= l.limiter.limit {
			return &countedConn{Tracked: listener.Track(rawtcp.Wrap(conn)), limiter: l.limiter}, nil
		}
		l.limiter.open.Add(-1)
		l.limiter.rejected.Add(1)
		l.limiter.log.Warn().Int64("limit", l.limiter.limit).Stringer("from", conn.RemoteAddr()).
			Msg("connection rejected: too many client connections")
		l.limiter.reject(conn, l.gate)
	}
}

// countedConn is a connection that is counted until it is closed.
type countedConn struct {
	*listener.Tracked
	limiter *Limiter
	once    sync.Once
}

// NetConn returns the wrapped connection.
func (g *countedConn) NetConn() net.Conn { return g.Tracked }

// Close closes the connection, and stops counting it.
func (g *countedConn) Close() error {
	g.once.Do(func() { g.limiter.open.Add(-1) })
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
