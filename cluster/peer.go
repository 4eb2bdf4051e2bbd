package cluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

const (
	// dialTimeout is how long a peer may take to accept a connection.
	dialTimeout = time.Second
	// A peer that sends nothing for pingAfter is pinged, and its connection is closed
	// if no answer arrives within pingTimeout.
	pingAfter   = time.Second
	pingTimeout = 2 * time.Second
	// maxPeerMessage bounds a message between nodes.
	maxPeerMessage = 64 << 20
	// maxStrangerMessage bounds an Identify request from outside the cluster.
	maxStrangerMessage = 64 << 10
)

// The headers that identify the sending node.
const (
	clusterHeader     = "Conclave-Cluster"
	nodeHeader        = "Conclave-Node"
	incarnationHeader = "Conclave-Incarnation"
	peerURLHeader     = "Conclave-Peer-Url"
)

// peer is another node of the cluster.
type peer struct {
	name   string
	client *http.Client
	calls  *forwarder
	// etcdURLs are from the node's last status; nil before the first one.
	etcdURLs atomic.Pointer[[]string]
	// polling is held by pollRoom.
	polling sync.Mutex
	// forget ends the goroutines of this peer.
	forget context.CancelFunc

	mu  sync.Mutex
	url string
}

func newPeer(name, url string, client *http.Client) *peer {
	p := &peer{name: name, url: url, client: client}
	p.calls = newForwarder(p.service)
	return p
}

// service returns a client for the peer's current address.
func (p *peer) service() peerv1connect.PeerServiceClient {
	return peerService(p.client, p.address())
}

func (p *peer) address() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.url
}

func (p *peer) moveTo(url string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.url = url
}

func peerService(client *http.Client, url string) peerv1connect.PeerServiceClient {
	return peerv1connect.NewPeerServiceClient(client, url,
		connect.WithReadMaxBytes(maxPeerMessage),
		connect.WithAcceptCompression("gzip", nil, nil))
}

// newPeerClient returns the HTTP client for all peers. It uses HTTP/2 with and without TLS,
// so that calls and a stream share one connection.
func newPeerClient(id identity, cfg *Config, dial *dialer) *http.Client {
	protocols := new(http.Protocols)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Client{Transport: &introducing{
		header: http.Header{
			clusterHeader:     {formatID(id.ClusterID)},
			nodeHeader:        {id.Name},
			incarnationHeader: {formatID(id.Incarnation)},
			peerURLHeader:     {cfg.AdvertisePeerURL},
		},
		next: &http.Transport{
			DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
				return dial.connect(ctx, addr)
			},
			DialTLSContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
				return dial.connect(ctx, "https://"+addr, "h2")
			},
			Protocols:       protocols,
			IdleConnTimeout: time.Minute,
			HTTP2: &http.HTTP2Config{
				SendPingTimeout: pingAfter,
				PingTimeout:     pingTimeout,
			},
		},
	}}
}

func dialPeer(ctx context.Context, addr string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: dialTimeout}
	return dialer.DialContext(ctx, "tcp", addr)
}

// introducing adds headers that identify this node to every request.
type introducing struct {
	header http.Header
	next   *http.Transport
}

// RoundTrip implements http.RoundTripper.
func (t *introducing) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	for name, values := range t.header {
		r.Header[name] = values
	}
	return t.next.RoundTrip(r)
}

// CloseIdleConnections is called by http.Client.CloseIdleConnections.
func (t *introducing) CloseIdleConnections() { t.next.CloseIdleConnections() }

func formatID(id uint64) string { return fmt.Sprintf("%016x", id) }

func parseID(s string) (uint64, error) { return strconv.ParseUint(s, 16, 64) }
