package lease

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// maxCountedItems limits the counts in a list of leases.
const maxCountedItems = 1000

// ListPossessions returns a page of what a session owns, followed by its keys.
func ListPossessions(r core.Reader, q *queryv1.ListPossessions) (*queryv1.ListPossessionsResult, *logv1.Refusal) {
	leaseID := q.GetLeaseId()
	if !core.LeaseAlive(r, leaseID) {
		return nil, core.NoLease(leaseID)
	}
	page, result := core.NewPage(q.GetLimit()), &queryv1.ListPossessionsResult{Lease: leaseInfo(r, leaseID, false)}
	own, position := result.Lease.Owner == q.GetViewer(), int32(0)
	add := func(thing logv1.Thing, name string, ownedItem func() *queryv1.Possession) bool {
		if (!own || thing == logv1.Thing_THING_KEY) && !core.IsVisible(q.GetVisible()[int32(thing)], name) {
			return true
		}
		if position++; position <= q.GetOffset() {
			return true
		}
		if result.More = !page.Reserve(); !result.More {
			result.Possessions = append(result.Possessions, ownedItem())
		}
		return !result.More
	}
	prefix := keys.I64(keys.Prefix(r.Namespace(), keys.LeaseOwns), leaseID)
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		if t := r.Recipes().Owned(core.OwnedKind(key[len(prefix)])); t == nil || t.Role == core.Broken {
			return true
		}
		for _, entry := range core.Itemized(r, key[len(prefix):]) {
			if p := core.ReadOwnedItem(r, entry); !add(p.Resource(r), p.Name, func() *queryv1.Possession { return possession(r, leaseID, p) }) {
				return false
			}
		}
		return true
	})
	core.ScanAttached(r, leaseID, func(key []byte) bool {
		return add(logv1.Thing_THING_KEY, string(key), func() *queryv1.Possession { return &queryv1.Possession{Thing: logv1.Thing_THING_KEY, Name: key} })
	})
	return result, nil
}

// possession returns an owned item of a session for display.
func possession(r core.Reader, leaseID int64, p core.OwnedItem) *queryv1.Possession {
	info := &queryv1.Possession{Thing: p.Resource(r), Name: []byte(p.Name), JobId: p.Job, InstanceId: p.ID, Waits: p.Role == core.Waiting}
	if p.Role == core.Granted {
		info.Slot, info.Token = p.Slot, grantOf(r, leaseID, p).Token
	}
	return info
}

func countOwnedItems(r core.Reader, leaseID int64) *queryv1.PossessionCounts {
	counts := &queryv1.PossessionCounts{}
	for _, entry := range core.OwnedBy(r, leaseID, maxCountedItems) {
		switch t := r.Recipes().Owned(core.OwnedKind(entry[0])); {
		case t == nil:
		case t.Role == core.Registered:
			counts.Instances++
		case t.Role == core.Waiting:
			counts.Waits++
		case t.Role == core.Granted:
			counts.Grants++
		}
	}
	return counts
}
