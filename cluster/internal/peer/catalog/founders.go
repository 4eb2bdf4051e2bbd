package catalog

import (
	"maps"
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Founder returns the record that a founder has before it registers.
func (c *Catalog) Founder(name string) *logv1.Node {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return &logv1.Node{Name: name, Generation: 1, ReplicaId: c.InitialReplica(name), PeerUrl: c.urlLocked(name)}
}

// Unstarted returns the founders that have never registered, by name.
func (c *Catalog) Unstarted() []*logv1.Node {
	var nodes []*logv1.Node
	for _, name := range c.opts.Identity.Members {
		if c.Awaited(name) {
			nodes = append(nodes, c.Founder(name))
		}
	}
	return nodes
}

// InitialReplica returns the replica ID of a node that the cluster began with.
func (c *Catalog) InitialReplica(name string) uint64 {
	return uint64(slices.Index(c.opts.Identity.Members, name) + 1)
}

// initialLocked returns the nodes that the cluster began with. Until this node has a table,
// it takes the configured ones for them, unless they may be those of another cluster.
func (c *Catalog) initialLocked() []string {
	if !c.opts.Identity.Seeded && (len(c.mu.nodes) == 0 || c.mu.hearsay) {
		return slices.Collect(maps.Keys(c.configured))
	}
	return c.opts.Identity.Members
}

// awaitedLocked reports whether a node is one that the cluster began with and has not
// registered yet.
func (c *Catalog) awaitedLocked(name string) bool {
	return c.mu.nodes[name] == nil && c.mu.removed[name] == nil && slices.Contains(c.initialLocked(), name)
}
