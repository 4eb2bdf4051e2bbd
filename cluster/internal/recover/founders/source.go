package founders

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/cluster/api"
)

// difference says how another founder's source differs from s, and what to do. It is empty if they
// can found a cluster together.
func difference(s api.Source, name string, other api.Source) string {
	switch {
	case s.Digest != other.Digest && s.Converted && !s.Restored && s.Label == other.Label:
		return fmt.Sprintf("node %q has different data at the same position, such as the password hashes that each member of etcd 3.4 computes independently", name)
	case s.Digest != other.Digest || s.Restored != other.Restored:
		return fmt.Sprintf("node %q has different data, %s", name, other.Label)
	case !slices.Equal(s.Names(), other.Names()):
		return fmt.Sprintf("node %q expects the members %s, but this node expects %s: restore with the same --initial-cluster on every node",
			name, strings.Join(other.Names(), ", "), strings.Join(s.Names(), ", "))
	case s.Origin != other.Origin:
		return fmt.Sprintf("node %q was restored for a different cluster: restore with the same version, --initial-cluster and --initial-cluster-token on every node", name)
	case !slices.Equal(s.DataShards, other.DataShards):
		return fmt.Sprintf("node %q has %d data shards, but this node has %d: use the same --data-shards on every node",
			name, len(other.DataShards), len(s.DataShards))
	case s.Format != other.Format:
		return fmt.Sprintf("node %q prepared its data with another version of Conclave: use the same version on every node", name)
	}
	return ""
}

// remedy says which of the founders, given by name, has the newest data, and how the others get it.
func remedy(sources map[string]api.Source) string {
	names := slices.Sorted(maps.Keys(sources))
	newest := slices.MaxFunc(names, func(a, b string) int { return slices.Compare(sources[a].Position, sources[b].Position) })
	best := sources[newest]
	restored := slices.ContainsFunc(names, func(name string) bool { return sources[name].Restored })
	if restored {
		return fmt.Sprintf("the newest data is on node %q, %s; stop the nodes, restore the same file on each into an empty directory, and start them",
			newest, best.Label)
	}
	return fmt.Sprintf("the newest data is on node %q, %s; stop the nodes, replace the directory \"member\" in the data directory "+
		"of each other node with a copy from %q (with etcd's --wal-dir, copy that too), and start them", newest, best.Label, newest)
}
