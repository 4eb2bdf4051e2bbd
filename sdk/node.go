package conclave

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/connection"
)

// node is one endpoint.
//
// Unary calls share two streams on separate connections: one for calls that are
// answered at once, one for waits and renewals, so that these never queue behind
// the former. Watches of keys share a third stream. It and all other streams use
// the connection of the second: thousands of them need few sockets, and pings
// find a dead peer.
//
// Where shared streams do not work, calls that are answered at once use a pool of
// HTTP/1.1 connections, which costs a quarter less than HTTP/2 in Go's HTTP
// library.
type node struct {
	url string
	// address is the URL for HTTP requests.
	address string
	// hinted is set if the node is not among the configured endpoints, but was named as a leader.
	hinted bool
	// avoidUntil is when the node may be followed again after a failure, in Unix nanoseconds.
	avoidUntil atomic.Int64

	quick *connection.Services
	long  *services
	// silent is when a call first ended unanswered since the last answer, in Unix
	// nanoseconds; 0 if none did.
	silent atomic.Int64

	mu     sync.Mutex // protects tenant and evict
	tenant context.Context
	evict  context.CancelCauseFunc
}

// services has the calls of a node that stay open, and its watches of keys.
type services struct {
	*connection.Services
	// watches is what callConfig.NewWatches has returned.
	watches any
}

// node returns the node at a URL without connecting to it.
func (c *caller) node(url string) *node {
	address := connection.Address(url)
	n := &node{url: url, address: address}
	led := func(leader []string) {
		if c.endpoints.follow(n, leader) {
			c.considerHint(n, leader)
		}
	}
	n.long = &services{c.connections.Long(address), c.newWatches(c.connections, address, led)}
	n.quick = c.connections.Quick(address, led)
	return n
}

// errEvicted is the cause of attached contexts when the client fails over from
// their node.
var errEvicted = errors.New("the client has moved to another node")

// attach returns a copy of ctx that is also canceled, with errEvicted, when the
// client fails over from the node: a stream or a wait at a node that is cut off
// from the others would never hear anything. The caller must call stop.
func (n *node) attach(ctx context.Context) (attached context.Context, stop func()) {
	n.mu.Lock()
	if n.tenant == nil {
		n.tenant, n.evict = context.WithCancelCause(context.Background())
	}
	tenant := n.tenant
	n.mu.Unlock()
	return joined(ctx, tenant)
}

// evictAll cancels the contexts that are attached to the node.
func (n *node) evictAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.evict != nil {
		n.evict(errEvicted)
		n.tenant, n.evict = nil, nil
	}
}

// evicted reports whether an attached context was canceled by a failover.
func evicted(attached context.Context) bool {
	return context.Cause(attached) == errEvicted
}

func (n *node) avoid(d time.Duration) { n.avoidUntil.Store(time.Now().Add(d).UnixNano()) }

func (n *node) avoided() bool { return time.Now().UnixNano() < n.avoidUntil.Load() }

// at returns the node with a URL, which may be new to the client.
func (c *caller) at(endpoint string) (*node, error) {
	url, err := parseEndpoint(endpoint, c.scheme)
	if err != nil {
		return nil, err
	}
	if known := c.endpoints.find(url); known != nil {
		return known, nil
	}
	return c.node(url), nil
}
