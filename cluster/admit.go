package cluster

import (
	"fmt"

	"github.com/conclavehq/conclave/cluster/transport"
)

// admit checks a node at the other end of a new Raft connection against the node table
// (promise S2). This node's table may be behind, so a node that a newer table could
// explain is not refused, but told to retry.
//
//	the table has        the node says             verdict
//	────────────────────────────────────────────────────────────────
//	nothing, not loaded  anything                  not yet
//	no such name         an awaited member         admitted
//	no such name         another name              not yet
//	generation g removed generation <= g           refused: removed
//	generation g         generation > g            not yet
//	generation g         generation < g            refused: replaced
//	g, no incarnation    generation g              admitted
//	g, incarnation       g, the same               admitted
//	g, incarnation       g, another                refused: data lost
//
// A node that passes may still have been started with an old copy of its data; see
// [history]. One that has not registered yet must know the cluster's format; see admitFormat.
func (d *directory) admit(peer transport.Hello) error {
	node, former := d.node(peer.Name), d.removed(peer.Name)
	switch {
	case node == nil && former != nil && peer.Generation <= former.GetGeneration():
		return &RemovedError{peer.Name}
	case node == nil && !d.cluster.loaded.Load() && d.cluster.id.Complete:
		return transport.ErrNotYet
	case node == nil:
		if peer.Generation == 1 && d.awaited(peer.Name) {
			return d.admitFormat(peer)
		}
		return transport.ErrNotYet
	case peer.Generation > node.GetGeneration():
		return transport.ErrNotYet
	case peer.Generation < node.GetGeneration():
		return lost(peer.Name, fmt.Sprintf("node %q was replaced", peer.Name))
	case node.GetIncarnation() != 0 && node.GetIncarnation() != peer.Incarnation:
		return lost(peer.Name, fmt.Sprintf("the cluster knows node %q with other data", peer.Name))
	case node.GetIncarnation() == 0:
		return d.admitFormat(peer)
	}
	return checkStart(node, peer)
}
