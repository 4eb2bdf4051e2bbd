package recipes

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// The owner of a session may revoke it, so it needs no permission to give up a part of it (promise A1).
// That is checked before the command is proposed. The check stays valid until the command is applied,
// because a token never passes to another session, and the rules check the owner of a session again.

// CheckRelease reports whether a command would only give up grants or waits of its user's sessions.
// The result does not depend on what other users hold.
func CheckRelease(r Reader, q *queryv1.CheckRelease) (*queryv1.CheckReleaseResult, *logv1.Refusal) {
	cmd := q.GetCommand()
	owns := func(leaseID int64) bool {
		var session storagev1.LeaseRecord
		return cmd.GetUser() != 0 && load(r, leaseKey(r, leaseID), &session) && session.GetOwner() == cmd.GetUser()
	}
	if result := storedResult(r, cmd); result != nil {
		return &queryv1.CheckReleaseResult{Result: result}, nil
	}
	leaseID, waits := canceledWait(r, cmd)
	switch {
	case leaseID == 0:
		return &queryv1.CheckReleaseResult{Own: releasesOwn(r, cmd, owns)}, nil
	case !owns(leaseID):
		return &queryv1.CheckReleaseResult{}, nil
	case !waits:
		return &queryv1.CheckReleaseResult{Result: refusedResult(r, logv1.Reason_REASON_TICKET_NOT_FOUND, "")}, nil
	}
	return &queryv1.CheckReleaseResult{Own: true}, nil
}

// releasesOwn reports whether a command ends current grants of sessions for which owns is true.
func releasesOwn(r Reader, cmd *logv1.Command, owns func(leaseID int64) bool) bool {
	holds := func(hold *logv1.HoldRef) bool {
		m := loadMutex(r, hold.GetName())
		return checkHold(r, m, hold) == nil && owns(holderOf(r, m, hold))
	}
	switch body := cmd.GetBody().(type) {
	case *logv1.Command_ReleaseMutex:
		m := loadMutex(r, body.ReleaseMutex.GetName())
		return checkMutexToken(m, body.ReleaseMutex.GetToken()) == nil && owns(m.LeaseId)
	case *logv1.Command_ReleaseLocks:
		all := body.ReleaseLocks.GetHolds()
		return len(all) > 0 && !slices.ContainsFunc(all, func(hold *logv1.HoldRef) bool { return !holds(hold) })
	case *logv1.Command_Resign:
		e := loadElection(r, body.Resign.GetName())
		return checkTerm(r, e, body.Resign.GetTerm()) == nil && owns(e.LeaseId)
	case *logv1.Command_NackJob:
		j, refusal := currentClaim(r, body.NackJob.GetQueue(), body.NackJob.GetJobId(), body.NackJob.GetReceipt())
		return refusal == nil && owns(j.rec.LeaseId)
	case *logv1.Command_LeaveBarrier:
		leave := body.LeaveBarrier
		return owns(leave.GetLeaseId()) && r.Get(partyKey(r, leave.GetName(), leave.GetRound(), leave.GetLeaseId())) != nil
	case *logv1.Command_LeaveGroup:
		leave := body.LeaveGroup
		return owns(leave.GetLeaseId()) && loadGroup(r, leave.GetName()).member(r, leave.GetLeaseId()) != nil
	case *logv1.Command_YieldPartitions:
		return owns(body.YieldPartitions.GetLeaseId()) && yieldsSurplus(r, body.YieldPartitions)
	case *logv1.Command_DeregisterInstance:
		in, rec := body.DeregisterInstance, &storagev1.InstanceRecord{}
		return owns(in.GetLeaseId()) && load(r, instanceKey(r, in.GetService(), in.GetId()), rec) && rec.GetLeaseId() == in.GetLeaseId()
	}
	return false
}

// yieldsSurplus reports whether a member yields only partitions that it has been asked for. It would
// be granted any other one again.
func yieldsSurplus(r Reader, cmd *logv1.YieldPartitions) bool {
	m := loadGroup(r, cmd.GetName()).readMember(r, cmd.GetLeaseId())
	if m == nil {
		return false
	}
	asked := make(map[givenPartition]bool)
	for _, p := range m.has[int64(len(m.has))-m.surplus():] {
		asked[p] = true
	}
	for _, p := range cmd.GetPartitions() {
		for number := p.GetFirst(); number <= p.GetLast(); number++ {
			given := givenPartition{number, p.GetToken()}
			if !asked[given] {
				return false
			}
			delete(asked, given)
		}
	}
	return int64(len(asked)) < m.surplus()
}

// canceledWait returns the session whose wait a command cancels, and whether the session has that wait
// or the grant that it ended in. The session is 0 for any other command, and for a cancellation by
// ticket, which can name the wait of another session.
func canceledWait(r Reader, cmd *logv1.Command) (leaseID int64, waits bool) {
	has := func(leaseID int64, kind ownedKind, columns []byte) (found bool) {
		prefix := ownedKey(r, leaseID, kind, columns)
		r.Scan(prefix, keys.After(prefix), func(_, _ []byte) bool {
			found = true
			return false
		})
		return found
	}
	if c := cmd.GetCancelAcquire(); c != nil && c.GetTicket() == 0 {
		m := loadMutex(r, c.GetName())
		return c.GetLeaseId(), has(c.GetLeaseId(), ownedMutexWait, nameColumn(c.GetName())) || m.LeaseId == c.GetLeaseId() && m.Ticket != 0
	}
	if c := cmd.GetCancelLocks(); c.GetAsk() != 0 {
		return c.GetLeaseId(), slices.ContainsFunc(c.GetParts(), func(part *logv1.LockPart) bool {
			m, request := loadMutex(r, part.GetName()), keys.U64(nameColumn(part.GetName()), c.GetAsk())
			return m.LeaseId == c.GetLeaseId() && m.Ask == c.GetAsk() || has(c.GetLeaseId(), ownedAsk, request) || has(c.GetLeaseId(), ownedShare, request)
		})
	}
	if c := cmd.GetCancelCampaign(); c != nil && c.GetTicket() == 0 {
		e := loadElection(r, c.GetName())
		return c.GetLeaseId(), has(c.GetLeaseId(), ownedCandidacy, nameColumn(c.GetName())) || e.LeaseId == c.GetLeaseId() && e.Ticket != 0
	}
	if c := cmd.GetCancelClaim(); c != nil && c.GetTicket() == 0 {
		return c.GetLeaseId(), has(c.GetLeaseId(), ownedQueueWait, nameColumn(c.GetQueue()))
	}
	if c := cmd.GetCancelAwait(); c != nil && c.GetTicket() == 0 {
		return c.GetLeaseId(), waitCounter.ticketOf(r, c.GetName(), c.GetLeaseId(), c.GetAtLeast()) != 0
	}
	if c := cmd.GetCancelBarrier(); c != nil && c.GetTicket() == 0 {
		return c.GetLeaseId(), barrierTicket(r, c.GetName(), c.GetLeaseId()) != 0
	}
	return 0, false
}
