package peers

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

// The limits that both ends of a peer connection apply.
const (
	// A peer that sends nothing for PingAfter is pinged, and its connection is closed if no
	// response arrives within PingTimeout.
	PingAfter   = time.Second
	PingTimeout = 2 * time.Second
	// MaxMessage limits a message between nodes.
	MaxMessage = 64 << 20
	// MaxUnauthenticatedMessage limits a message from or to a node that is not known as a member.
	MaxUnauthenticatedMessage = 64 << 10
)

// Client calls other nodes under the identity of its catalog. It is safe for concurrent use.
type Client struct {
	network Network
	catalog *catalog.Catalog
	id      datadir.Identity
	// token is the configured cluster token, which may differ from that of the identity.
	token string
	http  *http.Client
}

// NewClient returns a client that uses HTTP/2 with and without TLS, so that calls and a stream
// share one connection.
func NewClient(network Network, known *catalog.Catalog, token string) *Client {
	c := &Client{network: network, catalog: known, id: known.Identity(), token: token}
	protocols := new(http.Protocols)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	c.http = &http.Client{Transport: &introducing{
		header: http.Header{
			clusterHeader:     {api.FormatID(c.id.ClusterID)},
			nodeHeader:        {c.id.Name},
			incarnationHeader: {api.FormatID(c.id.Incarnation)},
			peerURLHeader:     {known.PeerURL()},
		},
		next: &http.Transport{
			DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
				return c.Connect(ctx, addr)
			},
			DialTLSContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
				return c.Connect(ctx, "https://"+addr, "h2")
			},
			Protocols:       protocols,
			IdleConnTimeout: time.Minute,
			HTTP2:           &http.HTTP2Config{SendPingTimeout: PingAfter, PingTimeout: PingTimeout},
		},
	}}
	return c
}

// Close closes the client's idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// service returns a client for the PeerService at a URL.
func (c *Client) service(url string) peerv1connect.PeerServiceClient {
	return services{c.http, url}
}

// Replicas returns a client for the ReplicaService at a URL.
func (c *Client) Replicas(url string) peerv1connect.ReplicaServiceClient {
	return services{c.http, url}
}

// Repairs returns a client for the RepairService at a URL.
func (c *Client) Repairs(url string) peerv1connect.RepairServiceClient {
	return services{c.http, url}
}

// SnapshotBytes returns the approximate size of a shard's snapshot on the node at a URL.
func (c *Client) SnapshotBytes(ctx context.Context, url string, shard uint64) (int64, error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	status, err := c.service(url).Status(ctx, &peerv1.StatusRequest{SnapshotShardId: shard})
	return status.GetSnapshotBytes(), err
}

// envelopePrefix is the size of the flags and the length that precede each message of a Connect stream.
const envelopePrefix = 5

// wholeMessages is the request body of a Connect stream that returns the prefix of a message together
// with its data. Connect writes them separately, and net/http would send a packet for each.
type wholeMessages struct {
	io.ReadCloser
	// left is the number of unread bytes of the current message.
	left int
}

// Read implements io.Reader. It never waits for the next message while it has bytes of this one.
func (b *wholeMessages) Read(p []byte) (n int, err error) {
	if b.left == 0 {
		if n, err = io.ReadFull(b.ReadCloser, p[:min(len(p), envelopePrefix)]); err != nil {
			return n, err
		}
		if n < envelopePrefix {
			return n, io.ErrShortBuffer
		}
		if b.left = int(binary.BigEndian.Uint32(p[1:])); b.left == 0 {
			return n, nil
		}
	}
	data, err := b.ReadCloser.Read(p[n:min(len(p), n+b.left)])
	b.left -= data
	return n + data, err
}
