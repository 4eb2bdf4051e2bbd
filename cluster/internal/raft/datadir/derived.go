package datadir

import (
	"crypto/sha1"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// MaxDataShards is how many shards may carry namespaces.
const MaxDataShards = 16

// DataShards returns the IDs of n data shards. They are even, because Dragonboat
// assigns its two Raft workers by ID, so data shards never delay the system shard.
func DataShards(n int) []uint64 {
	ids := make([]uint64, n)
	for i := range ids {
		ids[i] = uint64(2 * (i + 1))
	}
	return ids
}

// ClusterID derives a cluster's ID from its token and the names of its members, so all
// members compute the same one without talking to each other.
func ClusterID(token string, members []string) uint64 {
	h := sha256.New()
	for _, s := range append([]string{token}, members...) {
		_, _ = fmt.Fprintf(h, "%d:%s", len(s), s)
	}
	return max(1, binary.BigEndian.Uint64(h.Sum(nil)))
}

// TokenID identifies a cluster token without revealing it.
func TokenID(token string) uint64 { return ClusterID(token, nil) }

// NodeHostID returns the UUID (version 5, RFC 9562) under which Raft knows a node.
// Every node can compute it from the node table, so it is not stored there.
func NodeHostID(cluster uint64, name string, generation uint64) string {
	seed := binary.BigEndian.AppendUint64(nil, cluster)
	seed = binary.BigEndian.AppendUint64(seed, generation)
	sum := sha1.Sum(append(seed, name...))
	u := sum[:16]
	u[6] = u[6]&0x0f | 0x50
	u[8] = u[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:])
}

const peersFile = "peers"

// Peers has the other members, for a node that cannot read its node table.
type Peers struct {
	ClusterID uint64 `json:"cluster_id"`
	// Incarnation is that of the node when it wrote the file.
	Incarnation uint64 `json:"incarnation"`
	// URLs has the peer URLs by name.
	URLs map[string]string `json:"urls"`
}

// Peers returns the stored members of a cluster, or nil if there is no intact record of them.
func (d Dir) Peers(cluster uint64) *Peers {
	if p := new(Peers); d.Load(peersFile, 1, p) == nil && p.ClusterID == cluster {
		return p
	}
	return nil
}

// SavePeers stores the other members.
func (d Dir) SavePeers(p Peers) error { return d.Save(peersFile, 1, p) }
