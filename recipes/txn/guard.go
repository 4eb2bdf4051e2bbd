package txn

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// guardsHold rejects a transaction that relies on a grant which is no longer current (promise R3).
func guardsHold(r core.Reader, guards []*logv1.Guard) *logv1.Refusal {
	for _, guard := range guards {
		if refusal := guardHolds(r, guard); refusal != nil {
			return refusal
		}
	}
	return nil
}

func guardHolds(r core.Reader, guard *logv1.Guard) *logv1.Refusal {
	for _, recipe := range r.Recipes().All {
		if recipe.Guard == nil {
			continue
		}
		if refusal, known := recipe.Guard(r, guard); known {
			return refusal
		}
	}
	// An unknown guard must never pass.
	return core.Refuse(logv1.Reason_REASON_GUARD_FAILED, "the guard names no hold")
}
