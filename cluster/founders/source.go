package founders

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Member is a founder and its peer URL.
type Member struct {
	Name string `json:"name"`
	URL  string `json:"url"`
}

// Source describes what a founder has prepared.
type Source struct {
	// Digest is equal for equal data.
	Digest string `json:"digest"`
	// Label names the data in messages, such as "the backup of 2027-01-02 03:04:05 UTC".
	Label string `json:"label"`
	// Position orders the data of one origin: the greater one is newer.
	Position []uint64 `json:"position"`
	// Origin distinguishes clusters that begin with equal data: it is derived from the cluster
	// token, or is the ID of the etcd cluster.
	Origin uint64 `json:"origin"`
	// Converted reports whether the data is etcd's, and Restored whether it is a
	// backup, after which the former cluster may have continued.
	Converted bool `json:"converted,omitempty"`
	Restored  bool `json:"restored,omitempty"`
	// EnableAuth reports whether authentication is still to be enabled, with Plan.Secret.
	EnableAuth bool `json:"enable_auth,omitempty"`
	// Made is when the backup was made, in microseconds since 1970, or a time before.
	Made int64 `json:"made,omitempty"`
	// Members are sorted by name.
	Members    []Member `json:"members"`
	DataShards []uint64 `json:"data_shards"`
	// Format is the command format of the program that prepared the data.
	Format uint32 `json:"format"`
}

// Names returns the names of the founders.
func (s Source) Names() []string {
	names := make([]string, len(s.Members))
	for i, m := range s.Members {
		names[i] = m.Name
	}
	return names
}

// difference says how another founder's source differs, and what to do. It is empty if they
// can found a cluster together.
func (s Source) difference(name string, other Source) string {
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
func remedy(sources map[string]Source) string {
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
