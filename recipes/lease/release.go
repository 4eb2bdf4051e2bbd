package lease

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// The owner of a session may revoke it, so it needs no permission to give up a part of it (promise A1).
// That is checked before the command is proposed. The check stays valid until the command is applied,
// because a token never passes to another session, and the rules check the owner of a session again.

// CheckRelease reports whether a command would only give up grants or waits of its user's sessions.
// The result does not depend on what other users hold.
func CheckRelease(r core.Reader, q *queryv1.CheckRelease) (*queryv1.CheckReleaseResult, *logv1.Refusal) {
	cmd := q.GetCommand()
	owns := func(leaseID int64) bool {
		var session storagev1.LeaseRecord
		return cmd.GetUser() != 0 && core.Load(r, core.LeaseKey(r, leaseID), &session) && session.GetOwner() == cmd.GetUser()
	}
	if cancel := cmd.GetCancelRequest(); cancel != nil {
		return &queryv1.CheckReleaseResult{Own: core.OwnsClient(r, cmd.GetUser(), cancel.GetClient())}, nil
	}
	if result := core.StoredResult(r, cmd); result != nil {
		return &queryv1.CheckReleaseResult{Result: result}, nil
	}
	for _, recipe := range r.Recipes().All {
		if recipe.Releases != nil && recipe.Releases(r, cmd, owns) {
			return &queryv1.CheckReleaseResult{Own: true}, nil
		}
		if recipe.Cancels == nil {
			continue
		}
		switch leaseID, waits := recipe.Cancels(r, cmd); {
		case leaseID == 0 || !owns(leaseID):
		case waits:
			return &queryv1.CheckReleaseResult{Own: true}, nil
		default:
			return &queryv1.CheckReleaseResult{Result: core.RefusedResult(r, logv1.Reason_REASON_TICKET_NOT_FOUND, "")}, nil
		}
	}
	return &queryv1.CheckReleaseResult{}, nil
}
