package test

import (
	"fmt"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/model"
)

// Namespaces alternate between the shards up to their limit, also after the counts were rebuilt.
func TestNumberOfNamespaces(t *testing.T) {
	state := model.New()
	create := func(name string) *logv1.Result {
		result, _ := state.Apply(&logv1.Command{Body: &logv1.Command_CreateNamespace{CreateNamespace: &logv1.CreateNamespace{Name: name, ShardIds: []uint64{4, 2}}}}, 0, 1)
		return result
	}
	for i := range uint64(50_000) {
		if i == 101 {
			state.Reopen(0)
		}
		if result := create(fmt.Sprintf("n%05d", i)); result.GetCreateNamespace().GetNamespace().GetShardId() != 2+i%2*2 {
			t.Fatalf("namespace %d: %v", i, result)
		}
	}
	if result := create("more"); result.GetRefusal().GetReason() != logv1.Reason_REASON_TOO_MANY {
		t.Fatalf("one too many: %v", result)
	}
	for _, finished := range []bool{false, true} {
		state.Apply(&logv1.Command{Body: &logv1.Command_DeleteNamespace{DeleteNamespace: &logv1.DeleteNamespace{Name: "n00001", Finished: finished}}}, 0, 1)
	}
	if result := create("more"); result.GetCreateNamespace().GetNamespace().GetShardId() != 4 {
		t.Errorf("after a deletion in shard 4: %v", result)
	}
}
