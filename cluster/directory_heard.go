package cluster

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// hear adds the members that a peer knows and this node's table lacks, until the table has them.
// A node that was away while one was added or replaced would not admit it, and so could never
// get the newer table while that member leads.
func (d *directory) hear(nodes []*peerv1.IdentifiedNode) {
	d.mu.Lock()
	defer d.mu.Unlock()
	news := false
	for _, n := range nodes {
		name := n.GetName()
		node := &logv1.Node{Name: name, Generation: n.GetGeneration(), Incarnation: n.GetIncarnation(), PeerUrl: n.GetPeerUrl()}
		if name != d.cluster.id.Name && !unnamed(name) && d.lacksLocked(node) {
			d.mu.heard[name], news = node, true
		}
	}
	if news {
		d.addHeardLocked()
		d.spreadLocked()
	}
}

// lacksLocked reports whether a node is of a later generation than any that this node knows.
func (d *directory) lacksLocked(node *logv1.Node) bool {
	name := node.GetName()
	known := max(d.mu.nodes[name].GetGeneration(), d.mu.removed[name].GetGeneration())
	if d.awaitedLocked(name) && d.initialReplica(name) != 0 {
		known = 1
	}
	return node.GetGeneration() > known
}

// addHeardLocked adds the nodes that peers reported to the table's, and forgets those that the
// table has by now.
func (d *directory) addHeardLocked() {
	for name, node := range d.mu.heard {
		switch {
		case d.mu.nodes[name] == node:
		case d.lacksLocked(node):
			d.mu.nodes[name] = node
			delete(d.mu.removed, name)
		default:
			delete(d.mu.heard, name)
		}
	}
}
