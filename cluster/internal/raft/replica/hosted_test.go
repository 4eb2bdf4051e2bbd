package replica

import (
	"context"
	"errors"
	"testing"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// emptyMachine has no state, and must get no commands.
type emptyMachine struct{ Machine }

func (emptyMachine) Sync() error  { return nil }
func (emptyMachine) Close() error { return nil }

// Raft can begin a snapshot between the quarantine of a replica and its end.
func TestQuarantineSkipsSnapshots(t *testing.T) {
	const shard = bareShard + 2
	e := startBareEngine(t, self)
	r := &Replica{shard: shard, host: &Host{raft: newRaftHost(e.host)}}
	r.quarantine.Store(&datadir.Quarantine{Reason: "a test"})
	err := e.host.StartOnDiskReplica(map[uint64]string{self: bareTarget(self)}, false,
		func(uint64, uint64) dbsm.IOnDiskStateMachine { return newHosted(emptyMachine{}, r, 1) },
		config.Config{ShardID: shard, ReplicaID: self, HeartbeatRTT: 1, ElectionRTT: 10, WaitReady: true})
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(e.t, patience, func(ctx context.Context) error {
		_, err := e.host.SyncGetShardMembership(ctx, shard) // a snapshot needs an applied entry
		return err
	})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if index, err := e.host.SyncRequestSnapshot(ctx, shard, dragonboat.SnapshotOption{}); !errors.Is(err, dragonboat.ErrRejected) {
		t.Errorf("the request returned the index %d and the error %v", index, err)
	}
}
