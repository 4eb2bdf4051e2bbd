package recipes

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// maxCountedItems limits the counts in a list of leases.
const maxCountedItems = 1000

// ListPossessions returns a page of what a session owns, followed by its keys.
func ListPossessions(r Reader, q *queryv1.ListPossessions) (*queryv1.ListPossessionsResult, *logv1.Refusal) {
	leaseID := q.GetLeaseId()
	if !leaseExists(r, leaseID) {
		return nil, noLease(leaseID)
	}
	page, result := newPage(q.GetLimit()), &queryv1.ListPossessionsResult{Lease: leaseInfo(r, leaseID, false)}
	own, position := result.Lease.Owner == q.GetViewer(), int32(0)
	add := func(thing logv1.Thing, name string, ownedItem func() *queryv1.Possession) bool {
		if (!own || thing == logv1.Thing_THING_KEY) && !isVisible(q.GetVisible()[int32(thing)], name) {
			return true
		}
		if position++; position <= q.GetOffset() {
			return true
		}
		if result.More = !page.reserve(); !result.More {
			result.Possessions = append(result.Possessions, ownedItem())
		}
		return !result.More
	}
	prefix := keys.I64(keys.Prefix(r.Namespace(), keys.LeaseOwns), leaseID)
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		if kind := ownedKind(key[len(prefix)]); !kind.known() || ownedKinds[kind].broken {
			return true
		}
		for _, entry := range itemized(r, key[len(prefix):]) {
			if p := readOwnedItem(entry); !add(p.thing(), p.name, func() *queryv1.Possession { return p.info(r, leaseID) }) {
				return false
			}
		}
		return true
	})
	scanAttached(r, leaseID, func(key []byte) bool {
		return add(logv1.Thing_THING_KEY, string(key), func() *queryv1.Possession { return &queryv1.Possession{Thing: logv1.Thing_THING_KEY, Name: key} })
	})
	return result, nil
}

// thing returns the type of an owned item's resource.
func (p ownedItem) thing() logv1.Thing {
	switch kind := ownedKinds[p.kind]; {
	case p.kind == ownedInstance:
		return logv1.Thing_THING_SERVICE
	case p.kind == ownedWait:
		return waitKinds[p.awaits].thing
	case kind.drop != nil:
		return awaitedThings[p.kind]
	default:
		return kind.grant
	}
}

// info returns an owned item of a session for display.
func (p ownedItem) info(r Reader, leaseID int64) *queryv1.Possession {
	info := &queryv1.Possession{Thing: p.thing(), Name: []byte(p.name), JobId: p.job, InstanceId: p.id, Waits: ownedKinds[p.kind].drop != nil}
	if !info.Waits && p.kind != ownedInstance {
		info.Slot = p.slot
		info.Token = heldToken(r, leaseID, &queryv1.Grant{Thing: info.Thing, Name: p.name, Token: p.ticket, JobId: p.job, Slot: p.slot})
	}
	return info
}

func countOwnedItems(r Reader, leaseID int64) *queryv1.PossessionCounts {
	counts := &queryv1.PossessionCounts{}
	for _, entry := range ownedBy(r, leaseID, maxCountedItems) {
		switch kind := ownedKind(entry[0]); {
		case !kind.known() || ownedKinds[kind].broken:
		case kind == ownedInstance:
			counts.Instances++
		case ownedKinds[kind].drop != nil:
			counts.Waits++
		default:
			counts.Grants++
		}
	}
	return counts
}
