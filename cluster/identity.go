package cluster

import (
	"crypto/sha1"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
)

// identityFile is in the data directory. Its first line is
// "conclave-identity 1 CRC", the CRC-32C of the rest, which is JSON.
const identityFile = "identity"

// identityVersion is that of an identity with Learner or Seeded, which programs that do not know
// them must not open. All others are written as version 1.
const identityVersion = 2

// identity identifies a data directory. It never changes, except for Complete and Forced.
type identity struct {
	ClusterID uint64 `json:"cluster_id"`
	// Members are the nodes that the cluster began with: see directory.awaitedLocked. Token is the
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
}

// shards returns the IDs of all shards that this node has a replica of.
func (id *identity) shards() []uint64 {
	return append([]uint64{systemShard}, id.DataShards...)
}

// memberNames returns the names of the configured members, sorted.
func memberNames(peers []Peer) []string {
	names := make([]string, len(peers))
	for i, p := range peers {
		names[i] = p.Name
	}
	slices.Sort(names)
	return names
}

// clusterID derives a cluster's ID from its token and the names of its members, so all
// members compute the same one without talking to each other.
func clusterID(token string, members []string) uint64 {
	h := sha256.New()
	for _, s := range append([]string{token}, members...) {
		_, _ = fmt.Fprintf(h, "%d:%s", len(s), s)
	}
	return max(1, binary.BigEndian.Uint64(h.Sum(nil)))
}

// nodeHostID returns the UUID (version 5, RFC 9562) under which Raft knows a node.
// Every node can compute it from the node table, so it is not stored there.
func nodeHostID(cluster uint64, name string, generation uint64) string {
	seed := binary.BigEndian.AppendUint64(nil, cluster)
	seed = binary.BigEndian.AppendUint64(seed, generation)
	sum := sha1.Sum(append(seed, name...))
	u := sum[:16]
	u[6] = u[6]&0x0f | 0x50
	u[8] = u[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:])
}

// loadIdentity reads a directory's identity; nil if it has none.
func loadIdentity(dir string) (*identity, error) {
	id := &identity{}
	err := loadSealed(filepath.Join(dir, identityFile), "conclave-identity", identityVersion, id)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return id, nil
}

// save writes the identity so that a crash leaves the old file or the new one.
func (id *identity) save(dir string) error {
	version := 1
	if id.Learner || id.Seeded {
		version = identityVersion
	}
	return saveSealed(filepath.Join(dir, identityFile), "conclave-identity", version, id)
}

// check returns an error if the directory is not that of the configured node. The other
// members and the token do not matter: they only apply to an empty directory.
func (id *identity) check(cfg *Config) error {
	if id.Name != cfg.Name {
		return fmt.Errorf("the data directory %s belongs to node %q and not to %q: correct --name or --data-dir", cfg.Dir, id.Name, cfg.Name)
	}
	if id.Token != cfg.ClusterToken && cfg.TokenChanged != nil {
		return cfg.TokenChanged(id.Token)
	}
	return nil
}
