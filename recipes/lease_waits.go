package recipes

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// awaitedThings has what the waits of sessions are for.
var awaitedThings = map[ownedKind]logv1.Thing{
	ownedMutexWait: logv1.Thing_THING_MUTEX,
	ownedAsk:       logv1.Thing_THING_MUTEX,
	ownedCandidacy: logv1.Thing_THING_ELECTION,
	ownedQueueWait: logv1.Thing_THING_QUEUE,
}

// ListWaits returns the waits of all sessions of a namespace. A page ends after so
// many owned items, whether they are waits or not.
func ListWaits(r Reader, q *queryv1.ListWaits) (*queryv1.ListWaitsResult, *logv1.Refusal) {
	prefix := keys.Prefix(r.Namespace(), keys.LeaseOwns)
	from := slices.Concat(prefix, q.GetFrom())
	page, result := newPage(pageLimit), &queryv1.ListWaitsResult{}
	r.Scan(from, keys.After(prefix), func(key, _ []byte) bool {
		if !page.reserve() {
			result.Next = slices.Clone(key[len(prefix):])
			return false
		}
		leaseID, entry, _ := keys.ReadI64(key[len(prefix):])
		thing, p := awaitedThings[ownedKind(entry[0])], ownedItem{}
		if thing != 0 || ownedKind(entry[0]) == ownedWait {
			if p = readOwnedItem(entry); p.awaits != 0 {
				thing = waitKinds[p.awaits].thing
			}
			result.Waits = append(result.Waits, &queryv1.Wait{Thing: thing, Name: p.name, Ticket: p.ticket, LeaseId: leaseID, Ask: p.ask})
		}
		return true
	})
	result.Waits = slices.DeleteFunc(result.Waits, func(wait *queryv1.Wait) bool { return sessionEnding(r, wait.GetLeaseId()) })
	for _, wait := range result.Waits {
		if wait.GetAsk() != 0 {
			wait.Names = wantedBy(mutexWaiters.find(r, wait.GetName(), wait.GetTicket()).waiter, wait.GetName())
		}
		var session storagev1.LeaseRecord
		load(r, leaseKey(r, wait.GetLeaseId()), &session)
		wait.Owner = session.GetOwner()
	}
	return result, nil
}
