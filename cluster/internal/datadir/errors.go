package datadir

import (
	"fmt"

	"github.com/conclavehq/conclave/cluster/internal/api"
)

// Lost returns an error with the reason why this node may not start, and the remedy.
func (id Identity) Lost(why string) error {
	if len(id.Members) > 1 || id.Join {
		return Lost(id.Name, why)
	}
	return fmt.Errorf("%s: the data of node %q was lost or this is the wrong data directory; "+
		"if the cluster has other nodes, run `conclave member replace %s` on one of them, "+
		"and start this one with an empty directory and --initial-cluster-state existing; "+
		"if not, restore the directory from a backup, or start a new cluster in an empty one", why, id.Name, id.Name)
}

// Lost returns an error with the reason why a node may not be in its cluster (promise
// S2), and the remedy.
func Lost(name, why string) error {
	return fmt.Errorf("%s: the data of node %q was lost or this is the wrong data directory; "+
		"run `conclave member replace %s` on another node and then start this one with an empty "+
		"directory and --initial-cluster-state existing", why, name, name)
}

// Foreign returns the error of a node whose peers are in a different cluster than its data.
// theirs names that cluster.
func (d Dir) Foreign(id Identity, theirs string) error {
	return fmt.Errorf("the data directory %s belongs to cluster %s, but most of this node's peers are in another cluster, %s: "+
		"if theirs has the data to keep, start this node with the right directory, or run `conclave member replace %s` there "+
		"and start it with an empty one and --initial-cluster-state existing; "+
		"if this directory has the data to keep, stop them and restore them too, or correct --initial-cluster",
		d, api.FormatID(id.ClusterID), theirs, id.Name)
}
