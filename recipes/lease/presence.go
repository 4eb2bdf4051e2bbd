package lease

import (
	"github.com/conclavehq/conclave/internal/api/leases"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// A session with release_on_disconnect has two presence streams. A crashed node closes one of them,
// and a crashed client closes both. Only commands of format 15 create this state.

// attach replaces the stream at an index. The caller saves the record and renews the lease.
func attach(lease *storagev1.LeaseRecord, cmd *logv1.RenewLease) *logv1.Refusal {
	stream, grace := cmd.GetAttach(), cmd.GetGraceMs()
	if lease.Presence == nil {
		lease.Presence = &storagev1.PresenceRecord{PresenceId: stream.GetPresenceId(), Streams: []*storagev1.StreamRecord{{}, {}}}
	}
	presence := lease.Presence
	switch {
	case stream.GetIndex() >= leases.Streams:
		return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "the index of a presence stream must be 0 or 1, not %d", stream.GetIndex())
	case grace < leases.MinGraceMs || grace > lease.GetTtlMs()/2:
		return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT,
			"release_on_disconnect must be from %d ms to half the TTL (%d ms), not %d ms", leases.MinGraceMs, lease.GetTtlMs()/2, grace)
	case stream.GetPresenceId() != presence.PresenceId:
		return core.Refuse(logv1.Reason_REASON_WRONG_STATE, "session %d has the presence streams of another client", cmd.GetLeaseId())
	case stream.GetNumber() <= presence.Streams[stream.GetIndex()].Number:
		return core.Refuse(logv1.Reason_REASON_WRONG_STATE, "presence stream %d has been attached, closed or replaced; use a higher number", stream.GetNumber())
	}
	presence.GraceMs = grace
	presence.Streams[stream.GetIndex()] = &storagev1.StreamRecord{Number: stream.GetNumber(), StreamId: stream.GetStreamId()}
	return nil
}

// DetachStream records that a presence stream is closed. If the other one is closed too, the session's
// deadline becomes at most the grace period from now (L11).
func DetachStream(tx core.Tx, cmd *logv1.DetachStream) (*logv1.DetachStreamResult, *logv1.Refusal) {
	leaseID, stream := cmd.GetLeaseId(), cmd.GetStream()
	term, alive := core.LiveTerm(tx, leaseID)
	if !alive {
		return nil, core.NoLease(leaseID)
	}
	lease := core.LoadLease(tx, leaseID)
	if !closesStream(lease, cmd) {
		return &logv1.DetachStreamResult{}, nil
	}
	before := core.Disconnected(lease)
	lease.Presence.Streams[stream.GetIndex()] = &storagev1.StreamRecord{Number: stream.GetNumber(), StreamId: stream.GetStreamId(), Closed: true}
	core.Save(tx, core.LeaseKey(tx, leaseID), lease)
	if before || !core.Disconnected(lease) {
		return &logv1.DetachStreamResult{}, nil
	}
	if end := core.Later(tx, lease.Presence.GraceMs); end < term.Deadline {
		tx.Delete(core.LeaseTimerKey(tx, term.Deadline, leaseID))
		core.SetDeadline(tx, leaseID, core.LeaseTerm{Deadline: end, Renewals: term.Renewals})
	}
	return &logv1.DetachStreamResult{Disconnected: true}, nil
}

// closesStream reports whether a report is about the session's current stream, or about a later one whose
// attachment it has overtaken. No attachment has checked the owner of the latter.
func closesStream(lease *storagev1.LeaseRecord, cmd *logv1.DetachStream) bool {
	presence, stream := lease.GetPresence(), cmd.GetStream()
	if presence == nil || stream.GetPresenceId() != presence.PresenceId || stream.GetIndex() >= leases.Streams {
		return false
	}
	current := presence.Streams[stream.GetIndex()]
	if stream.GetNumber() == current.Number {
		return stream.GetStreamId() == current.StreamId
	}
	return stream.GetNumber() > current.Number && (cmd.GetUser() == 0 || lease.GetOwner() == 0 || cmd.GetUser() == lease.GetOwner())
}
