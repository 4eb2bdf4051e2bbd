package test

import (
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/model"
)

// Promise R2: a name continues above a namespace that was ahead of the clock, as a restored one can
// be, even after the table of deleted names has reached its limit.
func TestReuseAfterManyDeletions(t *testing.T) {
	const wallMS, ahead = 1_800_000_000_000, 1_800_001_000_000_000
	state := model.New()
	apply := func(cmd *logv1.Command) *logv1.Result {
		result, _ := state.Apply(cmd, 0, wallMS)
		if result.GetRefusal() != nil {
			t.Fatal(cmd, result)
		}
		return result
	}
	use := func(name string, last int64) (first int64) {
		created := apply(&logv1.Command{Body: &logv1.Command_CreateNamespace{CreateNamespace: &logv1.CreateNamespace{Name: name, ShardIds: []uint64{2}}}})
		for _, deletion := range []*logv1.DeleteNamespace{{Name: name}, {Name: name, Finished: true, LastRevision: last}} {
			apply(&logv1.Command{Body: &logv1.Command_DeleteNamespace{DeleteNamespace: deletion}})
		}
		return created.GetCreateNamespace().GetNamespace().GetFirstRevision()
	}
	for range 10_000 {
		use("scratch", 1)
	}
	use("blue", ahead)
	if first := use("blue", 1); first <= ahead {
		t.Errorf("revision %d follows %d", first, int64(ahead))
	}
}
