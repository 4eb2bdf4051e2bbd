package catalog

import (
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Observer is told the addresses of the other nodes. Its methods are called with the catalog's
// lock held, so they must not call the catalog. Both are idempotent.
type Observer interface {
	SetPeer(name, url string)
	RemovePeer(name string)
}

// Publish passes the nodes' addresses to the Raft transport and an observer, now and after each
// change.
func (c *Catalog) Publish(registry *transport.Registry, observer Observer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.registry, c.mu.observer = registry, observer
	c.publishLocked()
}

// publishLocked passes the nodes' addresses to the transport and the observer.
func (c *Catalog) publishLocked() {
	if c.mu.observer == nil {
		return
	}
	id := c.opts.Identity
	for name, node := range c.mu.removed {
		c.mu.registry.DropNode(datadir.NodeHostID(id.ClusterID, name, node.GetGeneration()))
		c.mu.observer.RemovePeer(name)
	}
	for _, name := range c.namesLocked() {
		if Unnamed(name) {
			continue
		}
		url := c.urlLocked(name)
		generation := max(1, c.mu.nodes[name].GetGeneration())
		if generation > 1 {
			c.mu.registry.DropNode(datadir.NodeHostID(id.ClusterID, name, generation-1))
		}
		if address, err := api.PeerAddress(url); err == nil {
			c.mu.registry.SetNode(datadir.NodeHostID(id.ClusterID, name, generation), name, address)
		}
		if name != id.Name && url != "" {
			c.mu.observer.SetPeer(name, url)
		}
	}
}

// PeerURL returns this node's advertised peer URL.
func (c *Catalog) PeerURL() string { return c.opts.PeerURL }

// Configured returns the members in this node's configuration. The caller must not change the slice.
func (c *Catalog) Configured() []api.Peer { return c.opts.Configured }

// ConfiguredURL returns the peer URL that the configuration has for a node, or "".
func (c *Catalog) ConfiguredURL(name string) string { return c.configured[name] }

// urlLocked returns a node's peer URL: the one it reported itself, else the one it started
// with, else the registered one, else the configured one.
func (c *Catalog) urlLocked(name string) string {
	switch {
	case name == c.opts.Identity.Name:
		return c.opts.PeerURL
	case c.mu.moved[name] != "":
		return c.mu.moved[name]
	case c.mu.started[name] != "":
		return c.mu.started[name]
	case c.mu.nodes[name].GetPeerUrl() != "":
		return c.mu.nodes[name].GetPeerUrl()
	default:
		return c.configured[name]
	}
}

// followAddressLocked updates what is known of a node's address when its record changes.
func (c *Catalog) followAddressLocked(old, node *logv1.Node) {
	name, differs := node.GetName(), old.GetPeerUrl() != node.GetPeerUrl()
	if old.GetStarts() != 0 && old.GetStarts() == node.GetStarts() && old.GetIncarnation() == node.GetIncarnation() {
		if differs && c.mu.started[name] == "" {
			c.mu.started[name] = old.GetPeerUrl()
		}
		return
	}
	delete(c.mu.started, name)
	if differs {
		delete(c.mu.moved, name)
	}
}

// LearnAddress learns a node's address from its request. Otherwise a node that restarts
// at another address would not be found by the nodes whose votes it needs to change its
// record. The transport checks which node responds there.
func (c *Catalog) LearnAddress(name, url string, incarnation uint64) {
	if _, bad := api.PeerAddress(url); bad != nil || name == c.opts.Identity.Name {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	node, known := c.mu.nodes[name]
	if known && node.GetIncarnation() != 0 && node.GetIncarnation() != incarnation || !known && !c.awaitedLocked(name) {
		return
	}
	if c.urlLocked(name) != url {
		c.mu.moved[name] = url
		c.publishLocked()
	}
}

// SetAddress records the address at which a node responded.
func (c *Catalog) SetAddress(name, url string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.urlLocked(name) != url {
		c.mu.moved[name] = url
		c.publishLocked()
	}
}
