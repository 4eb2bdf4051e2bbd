package catalog

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// Expect uses the nodes that peers reported, until the table can be read.
func (c *Catalog) Expect(nodes map[string]*logv1.Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(nodes) > 0 && (len(c.mu.nodes) == 0 || c.mu.hearsay) {
		c.mu.nodes, c.mu.hearsay = nodes, true
		c.setTableLocked(c.Table().GetPlacementResult)
		c.publishLocked()
	}
}

// Hear adds the members that a peer knows and this node's table lacks, until the table has them.
// A node that was away while one was added or replaced would not admit it, and so could never
// get the newer table while that member leads.
func (c *Catalog) Hear(nodes []*peerv1.IdentifiedNode) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed := false
	for _, n := range nodes {
		name := n.GetName()
		node := &logv1.Node{Name: name, Generation: n.GetGeneration(), Incarnation: n.GetIncarnation(), PeerUrl: n.GetPeerUrl()}
		if name != c.opts.Identity.Name && !Unnamed(name) && c.lacksLocked(node) {
			c.mu.heard[name], changed = node, true
		}
	}
	if changed {
		c.addHeardLocked()
		c.setTableLocked(c.Table().GetPlacementResult)
		c.publishLocked()
	}
}

// onlyHeardOf reports whether a node's record is a peer's report, which has no format.
func (c *Catalog) onlyHeardOf(name string) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.mu.heard[name] != nil
}

// lacksLocked reports whether a node is of a later generation than any that this node knows.
func (c *Catalog) lacksLocked(node *logv1.Node) bool {
	name := node.GetName()
	known := max(c.mu.nodes[name].GetGeneration(), c.mu.removed[name].GetGeneration())
	if c.awaitedLocked(name) && c.InitialReplica(name) != 0 {
		known = 1
	}
	return node.GetGeneration() > known
}

// addHeardLocked adds the nodes that peers reported to the table's, and forgets those that the
// table has by now.
func (c *Catalog) addHeardLocked() {
	for name, node := range c.mu.heard {
		switch {
		case c.mu.nodes[name] == node:
		case c.lacksLocked(node):
			c.mu.nodes[name] = node
			delete(c.mu.removed, name)
		default:
			delete(c.mu.heard, name)
		}
	}
}
