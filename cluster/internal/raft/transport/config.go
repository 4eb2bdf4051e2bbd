package transport

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/security/secure"
)

// ErrNotYet is returned, or wrapped, by [Config].Admit if it cannot judge a peer yet.
// The connection is closed, but the peer may retry.
var ErrNotYet = errors.New("cannot verify this node yet")

// Config is the configuration of a node's transport.
type Config struct {
	// Self identifies this node in every handshake.
	Self Hello

	// Former is the ID of the cluster that this one replaced, 0 if there is none. Its nodes
	// may come back; they are told to wait, because a refusal could stop them. Nor does a refusal
	// by them count.
	Former uint64
	// OnFormer, unless it is nil, is called when one of them connects. It must return at once.
	OnFormer func(peer Hello)

	// Registry has the names and addresses of the other nodes. Required; it must also
	// be set as NodeHostConfig.Expert.NodeRegistryFactory.
	Registry *Registry

	// Admit decides whether to accept a peer of the right cluster, on both sides of a
	// connection. Its error is sent to the peer, so it must be a sentence for that
	// peer's operator; after ErrNotYet the peer retries. It is called concurrently and
	// must not block. Nil admits every node of the cluster.
	Admit func(peer Hello) error

	// Vouch returns an error unless a certificate belongs to the node of that name. It is
	// called on both sides of a connection with TLS, concurrently. Nil trusts the name.
	Vouch func(cert *x509.Certificate, node string) error

	// OnRefused is called when a peer permanently refused this node, because the node's
	// data does not match the cluster's records. The node decides whether
	// it must stop. OnRefused must return at once and must not close the NodeHost itself,
	// because it runs in one of its goroutines. It may be called repeatedly.
	//
	// Only refusals with authority are reported. The refusing node must have the dialed
	// name, and must itself be admitted to this cluster. If it is of another cluster,
	// no node of this one may have accepted this process before. So a running node does
	// not stop because strangers respond at the addresses of dead peers.
	OnRefused func(peer Hello, reason string)

	// Dial opens a connection to a peer address as it is in the Registry. Nil dials TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// SnapshotBytesPerSecond limits the total rate of snapshot chunks that this node
	// sends. Zero or less means no limit.
	SnapshotBytesPerSecond int64

	// AcceptSnapshot reports whether a replica runs here and may receive a snapshot.
	// Dragonboat panics on a snapshot for a shard that was never started on this node,
	// so a production node should set it. Nil accepts all.
	AcceptSnapshot func(shardID, replicaID uint64) bool

	// SnapshotFits reports whether the disk has space for a snapshot that begins to
	// arrive from a node. Dragonboat panics if the disk fills up. Nil means that it
	// always has space.
	SnapshotFits func(shardID uint64, node string) bool

	// OnDisconnected is called when the last Raft connection from a node has closed, unless this
	// transport is closing. It must not block. It may be nil.
	OnDisconnected func(node string)

	// Log receives one line per refused or broken connection, rate-limited.
	Log zerolog.Logger
}

// MuxConfig limits the connections to the peer port.
type MuxConfig struct {
	// Gate does the TLS handshake of each connection, within HandshakeTimeout.
	Gate secure.Gate

	// HandshakeTimeout is the time from accept to the end of the handshake (Raft) or to
	// the first eight bytes (HTTP). Zero means 3 s.
	HandshakeTimeout time.Duration

	// MaxHandshakes is how many connections may be in that phase at once. Beyond it,
	// the oldest is closed. Zero means 128.
	MaxHandshakes int

	// MaxStrangers is how many HTTP connections there may be without a call of
	// [Mux.Know]. Beyond it, the oldest is closed. Zero means 256.
	MaxStrangers int

	// MaxConnections is how many connections there may be in all. Further ones are
	// closed at once. Zero means 1,000.
	MaxConnections int

	// Log receives accept errors and dropped connections, rate-limited.
	Log zerolog.Logger
}

func (c MuxConfig) withDefaults() MuxConfig {
	if c.HandshakeTimeout <= 0 {
		c.HandshakeTimeout = 3 * time.Second
	}
	if c.MaxHandshakes <= 0 {
		c.MaxHandshakes = 128
	}
	if c.MaxStrangers <= 0 {
		c.MaxStrangers = 256
	}
	if c.MaxConnections <= 0 {
		c.MaxConnections = 1000
	}
	return c
}

// quiet returns a rate-limited logger, so that outsiders cannot flood the log.
func quiet(log zerolog.Logger) zerolog.Logger {
	return log.Sample(&zerolog.BurstSampler{Burst: 5, Period: 10 * time.Second})
}
