package translate

import (
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Lease returns a lease for the API.
func Lease(l *queryv1.LeaseInfo) *conclavev1.Lease {
	if l == nil {
		return nil
	}
	lease := &conclavev1.Lease{
		LeaseId:   l.GetLeaseId(),
		Ttl:       Duration(l.GetTtlMs()),
		Remaining: Duration(l.GetRemainingMs()),
		Card:      Card(l.GetCard()),
		Keys:      Each(l.GetKeys(), printable),
		Owns:      l.GetOwns(),
	}
	if grace := l.GetGraceMs(); grace > 0 {
		lease.ReleaseOnDisconnect, lease.Disconnected = Duration(grace), l.GetDisconnected()
	}
	return lease
}
