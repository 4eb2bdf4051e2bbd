package recipes

import (
	"github.com/conclavehq/conclave/internal/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// maxCountedPossessions limits the counts in a list of leases.
const maxCountedPossessions = 1000

// ListPossessions returns a page of what a session owns, followed by its keys. The cursor is a count,
// because a name in it could be one that the caller may not read.
func ListPossessions(r Reader, q *queryv1.ListPossessions) (*queryv1.ListPossessionsResult, *logv1.Refusal) {
	leaseID := q.GetLeaseId()
	if !leaseExists(r, leaseID) {
		return nil, noLease(leaseID)
	}
	page, result := newPage(q.GetLimit()), &queryv1.ListPossessionsResult{Lease: leaseInfo(r, leaseID, false)}
	var position int32
	add := func(possession func() *queryv1.Possession) bool {
		if position++; position <= q.GetOffset() {
			return true
		}
		if result.More = !page.reserve(); !result.More {
			result.Possessions = append(result.Possessions, possession())
		}
		return !result.More
	}
	prefix := keys.I64(keys.Prefix(r.Namespace(), keys.LeaseOwns), leaseID)
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		entry := key[len(prefix):]
		return !ownedKind(entry[0]).known() || add(func() *queryv1.Possession { return readPossession(entry).info(r, leaseID) })
	})
	scanAttached(r, leaseID, func(key []byte) bool {
		return add(func() *queryv1.Possession { return &queryv1.Possession{Thing: logv1.Thing_THING_KEY, Name: key} })
	})
	return result, nil
}

// info returns a possession of a session for display.
func (p possession) info(r Reader, leaseID int64) *queryv1.Possession {
	info := &queryv1.Possession{Name: []byte(p.name), JobId: p.job, InstanceId: p.id}
	switch kind := ownedKinds[p.kind]; {
	case p.kind == ownedInstance:
		info.Thing = logv1.Thing_THING_SERVICE
	case p.kind == ownedWait:
		info.Thing, info.Waits = placeKinds[p.place].thing, true
	case kind.drop != nil:
		info.Thing, info.Waits = lines[p.kind], true
	default:
		info.Thing, info.Slot = kind.grant, p.slot
		info.Token = heldToken(r, leaseID, &queryv1.Grant{Thing: kind.grant, Name: p.name, Token: p.ticket, JobId: p.job, Slot: p.slot})
	}
	return info
}

func countPossessions(r Reader, leaseID int64) *queryv1.PossessionCounts {
	counts := &queryv1.PossessionCounts{}
	for _, entry := range ownedBy(r, leaseID, maxCountedPossessions) {
		switch kind := ownedKind(entry[0]); {
		case !kind.known():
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
