package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// identityFile is in the data directory. Its first line is
// "conclave-identity 1 CRC", the CRC-32C of the rest, which is JSON.
const identityFile = "identity"

// An identity is written with the lowest version that has its fields, because a binary that does not
// know them must not open it: 2 for Learner or Seeded, 3 for Placed, 4 for Final, and 5 for FinalFormat.
const identityVersion = 5

// Identity identifies a data directory. It never changes, except for Complete, Forced, Placed, Replicas and FinalFormat.
type Identity struct {
	ClusterID uint64 `json:"cluster_id"`
	// Members are the nodes that the cluster began with. Token is the
	// cluster token of this node's first start. A founder derives ClusterID from both.
	Members []string `json:"members"`
	Token   string   `json:"token"`
	Name    string   `json:"name"`
	// Incarnation is random and made with the directory, so another directory has
	// another one (promise S2).
	Incarnation uint64   `json:"incarnation"`
	Generation  uint64   `json:"generation"`
	ReplicaID   uint64   `json:"replica_id"`
	DataShards  []uint64 `json:"data_shards"`
	// Join reports whether the replicas join existing shards, and Learner whether without a
	// vote. Raft must be told so at every start, also when they have one.
	Join    bool `json:"join"`
	Learner bool `json:"learner,omitempty"`
	// Seeded reports whether the shards began with the state of another cluster. Former is the ID
	// of that cluster, if this one took its place.
	Seeded bool   `json:"seeded,omitempty"`
	Former uint64 `json:"former_cluster_id,omitempty"`
	// Forced reports whether --force-new-cluster was set at the last start.
	Forced bool `json:"forced,omitempty"`
	// Complete is set once all replicas exist. From then on, a missing one means that
	// its data was lost.
	Complete bool `json:"complete"`
	// Placed reports whether the cluster has placement. Then this node's data replicas are Replicas,
	// and DataShards only says which shards the cluster began with.
	Placed   bool      `json:"placed,omitempty"`
	Replicas []Replica `json:"replicas,omitempty"`
	// FinalFormat keeps out the binaries with an older command format, which would apply their own rules to newer records.
	FinalFormat uint32 `json:"final_format,omitempty"`
	// Final is the mark that 0.7.0 has stored. It keeps out only the releases before that.
	Final bool `json:"final,omitempty"`
}

// NewIdentity returns the identity of a founder of a new cluster, with a new incarnation.
func NewIdentity(name, token string, founders []api.Peer, shards int) Identity {
	members := make([]string, len(founders))
	for i, p := range founders {
		members[i] = p.Name
	}
	slices.Sort(members)
	return Identity{
		ClusterID:   ClusterID(token, members),
		Members:     members,
		Token:       token,
		Name:        name,
		Incarnation: max(1, rand.Uint64()),
		Generation:  1,
		ReplicaID:   uint64(slices.Index(members, name) + 1),
		DataShards:  DataShards(shards),
	}
}

// Identity reads the directory's identity. It returns nil if there is none.
func (d Dir) Identity() (*Identity, error) {
	id := &Identity{}
	err := d.Load(identityFile, identityVersion, id)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if id.FinalFormat > entry.Format {
		return nil, fmt.Errorf("%s is of a cluster whose upgrade to command format %d is finalized, but this version supports formats up to %d: start the newer version",
			d.File(identityFile), id.FinalFormat, entry.Format)
	}
	return id, nil
}

// SaveIdentity writes the identity so that a crash leaves the old file or the new one.
func (d Dir) SaveIdentity(id Identity) error {
	version := 1
	switch {
	case id.FinalFormat != 0:
		version = identityVersion
	case id.Final:
		version = 4
	case id.Placed:
		version = 3
	case id.Learner || id.Seeded:
		version = 2
	}
	return d.Save(identityFile, version, id)
}
