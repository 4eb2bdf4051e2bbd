package datadir

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Promise S4
func TestPlacedIdentity(t *testing.T) {
	want := Identity{
		ClusterID: 7, Members: []string{"a"}, Token: "conclave", Name: "a", Incarnation: 9, Generation: 1, ReplicaID: 1,
		DataShards: []uint64{2, 4}, Complete: true, Placed: true,
		Replicas: []Replica{
			{Shard: 2, ID: 1, Stage: Deleting},
			{Shard: 4, ID: 5, Stage: Running, Learner: true},
			{Shard: 6, ID: 8, Stage: Starting, Founders: map[uint64]string{8: NodeHostID(7, "a", 1)}},
		},
	}
	dir := Dir(t.TempDir())
	if err := dir.SaveIdentity(want); err != nil {
		t.Fatal(err)
	}
	written, err := os.ReadFile(dir.File(identityFile))
	if err != nil {
		t.Fatal(err)
	}
	if golden, err := os.ReadFile("testdata/identity-v3"); err != nil || !bytes.Equal(golden, written) {
		t.Errorf("written:\n%s\ngolden:\n%s%v", written, golden, err)
	}
	if got, err := dir.Identity(); err != nil || !cmp.Equal(&want, got) {
		t.Errorf("read %+v, %v", got, err)
	}
	if shards := want.Shards(); !slices.Equal(shards, []uint64{1, 4, 6}) {
		t.Errorf("the node runs the shards %v", shards)
	}
}
