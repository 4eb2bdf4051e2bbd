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
