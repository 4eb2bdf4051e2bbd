package datadir

import (
	"slices"

	"github.com/conclavehq/conclave/cluster/api"
)

// Replica is the record of one of this node's replicas.
type Replica struct {
	Shard uint64 `json:"shard"`
	ID    uint64 `json:"id"`
	Stage Stage  `json:"stage"`
	// Founders has the NodeHost IDs of the shard's initial members by replica ID, while a founder
	// starts. A replica without them joins.
	Founders map[uint64]string `json:"founders,omitempty"`
	// Learner reports whether it joined without a vote. Raft must be told so at every start.
	Learner bool `json:"learner,omitempty"`
}

// Stage is the stage of a replica's files.
type Stage string

const (
	// Starting means that they may not exist yet.
	Starting Stage = "starting"
	// Running means that they exist, so missing ones were lost (promise S2).
	Running Stage = "running"
	// Deleting means that they are being deleted, and the replica never starts again.
	Deleting Stage = "deleting"
)

// Hosted returns the replicas that this node runs, that of the system shard first.
func (id Identity) Hosted() []Replica {
	own := Replica{Shard: api.SystemShard, ID: id.ReplicaID, Stage: Running, Learner: id.Learner}
	if !id.Complete {
		own.Stage = Starting
		if !id.Join {
			own.Founders = make(map[uint64]string)
			for i, name := range id.Members {
				own.Founders[uint64(i+1)] = NodeHostID(id.ClusterID, name, 1)
			}
		}
	}
	hosted := []Replica{own}
	if id.Placed {
		return append(hosted, slices.DeleteFunc(slices.Clone(id.Replicas), func(r Replica) bool { return r.Stage == Deleting })...)
	}
	for _, own.Shard = range id.DataShards {
		hosted = append(hosted, own)
	}
	return hosted
}

// Shards returns the IDs of all shards that this node has a replica of.
func (id Identity) Shards() (shards []uint64) {
	for _, r := range id.Hosted() {
		shards = append(shards, r.Shard)
	}
	return shards
}
