package statemachine

import (
	"testing"

	"github.com/conclavehq/conclave/internal/api/leases"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// The reason of a RevokeLease tells a revocation from its owner's close.
func TestOnlyARevocationCountsAsALoss(t *testing.T) {
	for reason, want := range map[string]int64{"": 0, leases.ClosedByOwner: 0, "it hangs": 1} {
		var m Machine
		m.countLosses([]*queryv1.Event{
			{Body: &queryv1.Event_Lost{Lost: &queryv1.LostEvent{Kind: queryv1.LostEvent_KIND_PARTITIONS, LeaseId: 7, Cause: core.CauseClosed}}},
			{Body: &queryv1.Event_History{History: &logv1.HistoryRecord{Thing: logv1.Thing_THING_SERVICE, LeaseId: 7, Cause: core.CauseClosed}}},
			{Body: &queryv1.Event_Lease{Lease: &queryv1.LeaseEvent{LeaseId: 7, Cause: "revoked", Reason: reason}}},
		})
		if got := m.operations.Losses.Take()[0]; got.Broken[queryv1.LostEvent_KIND_PARTITIONS] != want || got.RemovedInstances != want {
			t.Errorf("with the reason %q, the losses are %+v", reason, got)
		}
	}
}
