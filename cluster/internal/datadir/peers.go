package datadir

const peersFile = "peers"

// Peers has the other members, for a node that cannot read its node table.
type Peers struct {
	ClusterID uint64 `json:"cluster_id"`
	// Incarnation is that of the node when it wrote the file.
	Incarnation uint64 `json:"incarnation"`
	// URLs has the peer URLs by name.
	URLs map[string]string `json:"urls"`
	// Learners has the names of those that were added as learners, and have not been promoted.
	Learners []string `json:"learners,omitempty"`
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
