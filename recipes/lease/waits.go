package lease

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// ListWaits returns the waits of all sessions of a namespace. A page ends after
// core.PageLimit owned items, whether they are waits or not.
func ListWaits(r core.Reader, q *queryv1.ListWaits) (*queryv1.ListWaitsResult, *logv1.Refusal) {
	prefix := keys.Prefix(r.Namespace(), keys.LeaseOwns)
	from := slices.Concat(prefix, q.GetFrom())
	page, result := core.NewPage(core.PageLimit), &queryv1.ListWaitsResult{}
	r.Scan(from, keys.After(prefix), func(key, _ []byte) bool {
		if !page.Reserve() {
			result.Next = slices.Clone(key[len(prefix):])
			return false
		}
		leaseID, entry, _ := keys.ReadI64(key[len(prefix):])
		if t := r.Recipes().Owned(core.OwnedKind(entry[0])); t == nil || t.Role != core.Waiting || core.SessionEnding(r, leaseID) {
			return true
		}
		p := core.ReadOwnedItem(r, entry)
		wait := &queryv1.Wait{Thing: p.Resource(r), Name: p.Name, Ticket: p.Ticket, LeaseId: leaseID, Ask: p.Ask, Owner: core.LoadLease(r, leaseID).GetOwner()}
		if p.Ask != 0 {
			wait.Names = p.Wants(r, p)
		}
		result.Waits = append(result.Waits, wait)
		return true
	})
	return result, nil
}

// CancelRequest cancels a request permanently, whether it has not arrived, waits or was granted (promise R12).
func CancelRequest(tx core.Tx, cmd *logv1.CancelRequest) (*logv1.CancelRequestResult, *logv1.Refusal) {
	return &logv1.CancelRequestResult{}, core.CancelRequest(tx, cmd.GetClient(), cmd.GetSequence())
}
