package lease

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// GetLease returns one lease.
func GetLease(r core.Reader, q *queryv1.GetLease) (*queryv1.GetLeaseResult, *logv1.Refusal) {
	if !core.LeaseAlive(r, q.GetLeaseId()) {
		return nil, core.NoLease(q.GetLeaseId())
	}
	result := &queryv1.GetLeaseResult{
		Lease: leaseInfo(r, q.GetLeaseId(), len(q.GetCheck()) == 0 && !q.GetInstances()),
		Lost:  lostGrants(r, q.GetLeaseId(), q.GetCheck()),
	}
	if q.GetKeys() {
		result.Lease.Keys = core.AttachedKeys(r, q.GetLeaseId())
	}
	if q.GetInstances() {
		result.InstancesDigest = instancesDigest(r, q.GetLeaseId())
	}
	if q.GetGrants() {
		result.Grants, result.NextGrants = listGrants(r, q.GetLeaseId(), q.GetGrantsFrom())
	}
	return result, nil
}

// instancesDigest hashes the revisions of a session's instances. Its other items cost nothing.
func instancesDigest(r core.Reader, leaseID int64) uint64 {
	const prime = 1099511628211
	digest, owner := uint64(1), keys.I64(keys.Prefix(r.Namespace(), keys.LeaseOwns), leaseID)
	for _, kind := range r.Recipes().CleanupOrder {
		if owned := r.Recipes().Owned(kind); owned.Revision != nil {
			prefix := append(slices.Clip(owner), byte(kind))
			r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
				digest = digest*prime + uint64(owned.Revision(r, core.ReadOwnedItem(r, key[len(owner):])))
				return true
			})
		}
	}
	return max(digest, 1)
}

// ListLeases returns the leases of a namespace, by ID.
func ListLeases(r core.Reader, q *queryv1.ListLeases) (*queryv1.ListLeasesResult, *logv1.Refusal) {
	page := core.NewPage(q.GetLimit())
	prefix := keys.Prefix(r.Namespace(), keys.LeaseDeadline)
	from := prefix
	if q.GetAfterLeaseId() != 0 {
		from = keys.After(core.DeadlineKey(r, q.GetAfterLeaseId()))
	}
	result := &queryv1.ListLeasesResult{}
	r.Scan(from, keys.After(prefix), func(key, value []byte) bool {
		if core.DecodeTerm(key, value).Deadline <= r.Clock() {
			return true
		}
		if !page.Reserve() {
			result.More = true
			return false
		}
		leaseID, _, _ := keys.ReadI64(key[len(prefix):])
		info := leaseInfo(r, leaseID, !q.GetBrief())
		if q.GetCounts() {
			info.Counts = countOwnedItems(r, leaseID)
		}
		result.Leases = append(result.Leases, info)
		return true
	})
	return result, nil
}

// CountLeases returns the number of leases, and of the disconnected sessions among them.
func CountLeases(r core.Reader, _ *queryv1.CountLeases) (*queryv1.CountLeasesResult, *logv1.Refusal) {
	prefix, result := keys.Prefix(r.Namespace(), keys.Lease), &queryv1.CountLeasesResult{}
	r.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		result.Leases++
		var lease storagev1.LeaseRecord
		if core.Decode(key, value, &lease); core.Disconnected(&lease) {
			result.Disconnected++
		}
		return true
	})
	return result, nil
}

// ownsShown is how many owned items of a lease a query returns.
const ownsShown = 100

func leaseInfo(r core.Reader, leaseID int64, owns bool) *queryv1.LeaseInfo {
	var rec storagev1.LeaseRecord
	core.Load(r, core.LeaseKey(r, leaseID), &rec)
	info := &queryv1.LeaseInfo{
		LeaseId:     leaseID,
		TtlMs:       rec.GetTtlMs(),
		RemainingMs: core.ExpiresIn(r, leaseID),
		Card:        rec.GetCard(),
		Owner:       rec.GetOwner(),

		GraceMs:      rec.GetPresence().GetGraceMs(),
		Disconnected: core.Disconnected(&rec),
	}
	if !owns {
		return info
	}
	for _, entry := range core.OwnedBy(r, leaseID, ownsShown) {
		info.Owns = append(info.Owns, core.DescribeOwnedItem(r, entry))
	}
	return info
}
