package cluster

import (
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// founder returns the record that a founder has before it registers.
func (d *directory) founder(name string) *logv1.Node {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return &logv1.Node{Name: name, Generation: 1, ReplicaId: d.initialReplica(name), PeerUrl: d.urlLocked(name)}
}

// unstarted returns the founders that have never registered, by name.
func (d *directory) unstarted() []*logv1.Node {
	var nodes []*logv1.Node
	for _, name := range d.cluster.id.Members {
		if d.awaited(name) {
			nodes = append(nodes, d.founder(name))
		}
	}
	return nodes
}

// voters returns the names of the members that vote, including founders that have never registered.
func (d *directory) voters() []string {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.DeleteFunc(d.namesLocked(), func(name string) bool {
		node := d.mu.nodes[name]
		return node.GetLearner() || node.GetJoinsAsLearner() && node.GetStage() == logv1.Node_STAGE_ADDING
	})
}
