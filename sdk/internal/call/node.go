package call

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/connection"
)

// Node is one endpoint.
//
// Unary calls share two pipelines on separate connections: one for the application's calls
// and waits, and one for the renewals of sessions and claims, which queue behind no
// others. The loss streams of sessions, whose messages are small and rare, share the
// last. Watches of keys share a stream. It and all other streams use one HTTP/2
// connection: thousands of them need few sockets, and pings find a dead peer.
//
// Where shared streams do not work, calls that are answered at once use a pool of
// HTTP/1.1 connections, which costs a quarter less than HTTP/2 in Go's HTTP
// library. Behind a proxy without HTTP/2, each wait and stream has its own connection.
type Node struct {
	URL string
	// Address is the URL for HTTP requests.
	Address string
	// hinted is set if the node is not among the configured endpoints, but was named as a leader.
	hinted bool
	// avoidUntil is when the node may be followed again after a failure, in Unix nanoseconds.
	avoidUntil atomic.Int64

	Quick    *connection.Services
	Long     *Streams
	Renewals *connection.Services
	// silent is when a call first ended unanswered since the last answer, in Unix
	// nanoseconds; 0 if none did.
	silent atomic.Int64

	// These count how often all connections have been replaced, and how often only those for renewals.
	reconnects, renewalReconnects atomic.Int64

	mu     sync.Mutex // protects tenant and evict
	tenant context.Context
	evict  context.CancelCauseFunc
}

// Streams has the calls of a node that stay open, and its watches of keys.
type Streams struct {
	*connection.Services
	// Watches is what Config.NewWatches has returned.
	Watches Watches
	// renewals is Node.Renewals.
	renewals *connection.Services
}

// Losses follows the losses of a session.
func (s *Streams) Losses(ctx context.Context, req *conclavev1.WatchLeaseRequest) (*connection.Losses, error) {
	return s.renewals.Losses(ctx, s.Services, req)
}

// Watches is a connection.Watches, whose type of message belongs to the API.
type Watches interface{ Reconnect() }

// node returns the node at a URL without connecting to it.
func (c *Client) node(url string) *Node {
	address := connection.Address(url)
	n := &Node{URL: url, Address: address}
	led := func(leader []string) {
		if c.Endpoints.follow(n, leader) {
			c.ConsiderHint(n, leader)
		}
	}
	n.Quick, n.Renewals = c.Connections.Quick(address, led), c.Connections.Renewals(address)
	n.Long = &Streams{c.Connections.Long(address, n.Quick), c.newWatches(c.Connections, address, led), n.Renewals}
	return n
}

// ErrEvicted is the cause of attached contexts when the client fails over from
// their node.
var ErrEvicted = errors.New("the client has moved to another node")

// Attach returns a copy of ctx that is also canceled, with ErrEvicted, when the
// client fails over from the node: a stream or a wait at a node that is cut off
// from the others would never hear anything. The caller must call stop.
func (n *Node) Attach(ctx context.Context) (attached context.Context, stop func()) {
	n.mu.Lock()
	if n.tenant == nil {
		n.tenant, n.evict = context.WithCancelCause(context.Background())
	}
	tenant := n.tenant
	n.mu.Unlock()
	return Joined(ctx, tenant)
}

// evictAll cancels the contexts that are attached to the node.
func (n *Node) evictAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.evict != nil {
		n.evict(ErrEvicted)
		n.tenant, n.evict = nil, nil
	}
}

// Reconnector returns a function that replaces the connections to the node, and moves its waits and streams to
// the new ones, unless that has happened since. One endpoint can stand for several nodes, of which only one is silent.
func (n *Node) Reconnector() func() {
	before := n.reconnects.Load()
	return func() {
		if !n.reconnects.CompareAndSwap(before, before+1) {
			return
		}
		n.Renewals.Reconnect()
		n.Quick.Reconnect()
		n.Long.Reconnect()
		n.evictAll()
		n.Long.Watches.Reconnect()
	}
}

// RenewalsReconnector is like Reconnector, but replaces only the connections for renewals.
func (n *Node) RenewalsReconnector() func() {
	before := n.renewalReconnects.Load()
	return func() {
		if n.renewalReconnects.CompareAndSwap(before, before+1) {
			n.Renewals.Reconnect()
		}
	}
}

// evicted reports whether an attached context was canceled by a failover.
func evicted(attached context.Context) bool {
	return context.Cause(attached) == ErrEvicted
}

func (n *Node) avoid(d time.Duration) { n.avoidUntil.Store(time.Now().Add(d).UnixNano()) }

func (n *Node) avoided() bool { return time.Now().UnixNano() < n.avoidUntil.Load() }

// NodeAt returns the node with a URL, which may be new to the client.
func (c *Client) NodeAt(endpoint string) (*Node, error) {
	url, err := parseEndpoint(c.Errors, endpoint, c.scheme)
	if err != nil {
		return nil, err
	}
	if known := c.Endpoints.find(url); known != nil {
		return known, nil
	}
	return c.node(url), nil
}
