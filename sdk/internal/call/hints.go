package call

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/connection"
)

const (
	// MaxHinted limits the nodes that a client knows beside its configured endpoints.
	MaxHinted = 32
	// AvoidHintFor is how long a hinted node is not tried after a failure.
	AvoidHintFor = 10 * time.Second
	// unplacedFor is how long hints are ignored after a node has reported that it has all shards.
	unplacedFor = time.Minute
)

// hints has the state of the checks of leaders that are not among the configured endpoints.
type hints struct {
	off bool
	// checking is set while a check runs. Only that check uses the fields below.
	checking atomic.Bool

	nodes map[string]*Node
	// adopted has the nodes that have been used. They are kept, because their streams have goroutines.
	adopted map[*Node]bool
	// clusterID is 0 until a configured node has reported that it lacks a replica.
	clusterID   uint64
	ignoreUntil time.Time
}

// ConsiderHint checks the URLs that a node has named in the background, so that no call waits for them.
func (c *Client) ConsiderHint(from *Node, urls []string) {
	h := &c.hints
	if h.off || connection.IsSocket(from.URL) || !h.checking.CompareAndSwap(false, true) {
		return
	}
	c.Start(func() {
		defer h.checking.Store(false)
		if c.placed(from) {
			c.adopt(from, urls)
		}
	})
}

// placed reports whether the cluster has placement, and learns its ID.
func (c *Client) placed(from *Node) bool {
	h := &c.hints
	if h.clusterID != 0 || time.Now().Before(h.ignoreUntil) {
		return h.clusterID != 0
	}
	status, err := connection.Call(c.Ctx, c.RequestTimeout, from.Quick, procedures.GetStatus, false, &conclavev1.GetStatusRequest{})
	switch {
	case err != nil:
		h.ignoreUntil = time.Now().Add(AvoidHintFor)
	case slices.ContainsFunc(status.GetShards(), (*conclavev1.ShardStatus).GetRemote):
		h.clusterID = status.GetClusterId()
	default:
		h.ignoreUntil = time.Now().Add(unplacedFor)
	}
	return h.clusterID != 0
}

// adopt directs calls to the first of the URLs at which the same cluster responds.
func (c *Client) adopt(from *Node, urls []string) {
	for _, url := range urls {
		n := c.hintedNode(url)
		if n == nil || n.avoided() {
			continue
		}
		status, err := connection.CallAlone(c.Ctx, c.RequestTimeout, n.Quick, procedures.GetStatus, &conclavev1.GetStatusRequest{})
		if err != nil || status.GetClusterId() != c.hints.clusterID {
			c.Log.Debug("ignoring a leader hint", "endpoint", n.URL, "cluster", status.GetClusterId(), "error", err)
			n.avoid(AvoidHintFor)
			continue
		}
		if c.Endpoints.Pick() == from {
			c.Log.Debug("calling the leader directly", "endpoint", n.URL)
			c.hints.adopted[n] = true
			c.Endpoints.direct.Store(n)
		}
		return
	}
}

// hintedNode returns the node at a hinted URL, or nil if the client must not use it.
func (c *Client) hintedNode(raw string) *Node {
	url, err := parseEndpoint(c.Errors, raw, c.scheme)
	if err != nil || connection.IsSocket(url) || !isHTTPS(url) && slices.ContainsFunc(c.URLs(), isHTTPS) {
		return nil
	}
	h := &c.hints
	if known := h.nodes[url]; known != nil {
		return known
	}
	if h.nodes == nil {
		h.nodes, h.adopted = make(map[string]*Node), make(map[*Node]bool)
	}
	maps.DeleteFunc(h.nodes, func(_ string, n *Node) bool { return !h.adopted[n] && !n.avoided() })
	if len(h.nodes) == MaxHinted {
		return nil
	}
	n := c.node(url)
	n.hinted, h.nodes[url] = true, n
	return n
}

func isHTTPS(url string) bool { return strings.HasPrefix(url, "https://") }
