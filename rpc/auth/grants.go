package auth

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// A session reads its own grants without the read permission. This file limits what else such
// a read reveals, and names the commands whose user a holder gets to see.

// namesUser reports whether a command asks for something that the history records, or is an administrator's way
// to end a grant or to change an instance.
func namesUser(cmd *logv1.Command) bool {
	switch body := cmd.GetBody().(type) {
	case *logv1.Command_AcquireMutex, *logv1.Command_AcquireLocks, *logv1.Command_Campaign,
		*logv1.Command_RegisterInstance, *logv1.Command_JoinGroup:
		return true
	case *logv1.Command_UpdateInstance:
		return body.UpdateInstance.GetLeaseId() == 0
	case *logv1.Command_DeregisterInstance:
		return body.DeregisterInstance.GetLeaseId() == 0
	case *logv1.Command_BreakMutex, *logv1.Command_HandOver, *logv1.Command_BreakBarrier,
		*logv1.Command_BreakMembership, *logv1.Command_CancelJob, *logv1.Command_CancelJobs,
		*logv1.Command_PurgeQueue, *logv1.Command_DeleteQueue:
		return true
	case *logv1.Command_KickSelectedJobs:
		return body.KickSelectedJobs.GetClaimed()
	case *logv1.Command_BuryJob:
		return body.BuryJob.GetReceipt() == 0
	}
	return false
}

// hideBreaks removes the details of losses on resources that the user can neither read nor hold.
// The caller chooses which grants are checked, and need not have held them.
func (u *user) hideBreaks(namespace uint32, lost []*queryv1.LostGrant) {
	for i, l := range lost {
		may := func(right logv1.Right) bool {
			return u.may(namespace, entry.Need{Right: right, Thing: l.GetGrant().GetThing(), Name: []byte(l.GetGrant().GetName())})
		}
		if !may(logv1.Right_RIGHT_WRITE) && !may(logv1.Right_RIGHT_READ) {
			lost[i] = &queryv1.LostGrant{Grant: l.GetGrant()}
		}
	}
}

// asksForShare reports whether a query is for the partitions of one member.
func asksForShare(q *queryv1.Query) bool { return q.GetGetGroup().GetLeaseId() != 0 }

func groupNeed(q *queryv1.Query, right logv1.Right) entry.Need {
	return entry.Need{Right: right, Thing: logv1.Thing_THING_PARTITION, Name: []byte(q.GetGetGroup().GetName())}
}

// needsOfMember returns the permission that it takes to join the group of a query.
func needsOfMember(q *queryv1.Query) func(found func(entry.Need)) {
	return func(found func(entry.Need)) { found(groupNeed(q, logv1.Right_RIGHT_WRITE)) }
}

// checkShare rejects the share of another user's session, unless the user may read the group.
func (u *user) checkShare(q *queryv1.Query, found *queryv1.GetGroupResult) *logv1.Refusal {
	own := asksForShare(q) && (found.GetOwner() == 0 || found.GetOwner() == u.GetId())
	if read := groupNeed(q, logv1.Right_RIGHT_READ); !own && !u.may(q.GetNamespaceId(), read) {
		return denied(u, read)
	}
	return nil
}
