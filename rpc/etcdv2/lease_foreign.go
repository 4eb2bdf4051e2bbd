package etcdv2

import (
	"context"
	"math"
	"slices"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// unknownMs is the remaining time of a foreign lease whose ID does not determine it.
const unknownMs = math.MinInt64

// foreignLease describes another user's lease, which exists but which the caller may not inspect. It
// has no TTL and no card, and its remaining time comes from the ID, so it excludes renewals.
func foreignLease(id int64) *queryv1.LeaseInfo {
	info := &queryv1.LeaseInfo{LeaseId: id, RemainingMs: unknownMs}
	if _, end, hinted := leaseHint(id); hinted && time.Until(end) > -steady {
		info.RemainingMs = max(time.Until(end).Milliseconds(), 0)
	}
	return info
}

// isForeign reports whether a lease comes from foreignLease.
func isForeign(info *queryv1.LeaseInfo) bool { return info != nil && info.GetTtlMs() == 0 }

// foreignEnd is the end of a foreign lease; nil if it is unknown.
func foreignEnd(info *queryv1.LeaseInfo) *deadline {
	if info.GetRemainingMs() == unknownMs {
		return nil
	}
	_, end, _ := leaseHint(info.GetLeaseId())
	return &deadline{at: end, left: time.Until(end)}
}

// longer compares two remaining times. It rejects the request if one is unknown, because a guess
// could let a node outlive its TTL or its directory.
func longer(aMs, bMs int64) (bool, error) {
	if aMs == unknownMs || bMs == unknownMs {
		return false, fail(codeUnauthorized, "conclave: the request depends on the TTL of another user's lease, which requires permission to read leases", 0)
	}
	return aMs > bMs, nil
}

// dirEnds is ends for a directory. A foreign lease has no card that names its directory, so the
// markers of the parent directories show whether it is inherited.
func (s *space) dirEnds(ctx context.Context, id int64, p string) (*deadline, error) {
	end, err := s.ends(ctx, id, p)
	info := s.leases[id]
	if err != nil || !isForeign(info) {
		return end, err
	}
	var markers []*logv1.Range
	for _, dir := range ancestors(p) {
		markers = append(markers, one(dirStart(dir)))
	}
	if len(markers) == 0 {
		return foreignEnd(info), nil
	}
	found, _, err := s.read(ctx, s.seen(), markers)
	if refusedFor(err, logv1.Reason_REASON_PERMISSION_DENIED) {
		return nil, nil // a watcher needs no permission on the parents
	}
	if err != nil || slices.ContainsFunc(found, func(kvs []*logv1.KeyValue) bool { return head(kvs).GetLeaseId() == id }) {
		return nil, err
	}
	return foreignEnd(info), nil
}
