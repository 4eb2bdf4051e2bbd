package auth

import (
	"context"
	"slices"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// An outsider is a user without any permission in a namespace. None of its commands may reach the
// log: even a rejected one counts against the write quota, and stores its response. The exception is
// a session that it opened before it lost its permissions, which it can renew and revoke, and whose
// grants it can release.

// anyPermission is the need that every user but an outsider meets. A transaction has it by its marks.
var anyPermission = entry.Need{Right: logv1.Right_RIGHT_USER, Thing: logv1.Thing_THING_KEY}

// outsider reports whether the user has no permission for any resource in a namespace.
func (u *user) outsider(namespace uint32) bool {
	return !u.root && !slices.ContainsFunc(u.permissions, func(p *logv1.Permission) bool {
		return (p.GetNamespaceId() == 0 || p.GetNamespaceId() == namespace) &&
			p.GetThing() != logv1.Thing_THING_CLUSTER && p.GetThing() != logv1.Thing_THING_BACKUP
	})
}

// keptSession returns the session that a command renews, revokes or abandons, if it does.
func keptSession(cmd *logv1.Command) (leaseID int64, ok bool) {
	switch body := cmd.GetBody().(type) {
	case *logv1.Command_RenewLease:
		return body.RenewLease.GetLeaseId(), true
	case *logv1.Command_RevokeLease:
		return body.RevokeLease.GetLeaseId(), true
	case *logv1.Command_AbandonLease:
		return body.AbandonLease.GetLeaseId(), true
	}
	return 0, false
}

// checkOutsider rejects an outsider's command for a session that is not its own.
func (p *proposal) checkOutsider(ctx context.Context, by *user, cmd *logv1.Command) (*logv1.Refusal, error) {
	leaseID, ok := keptSession(cmd)
	if !ok || !by.outsider(cmd.GetNamespaceId()) {
		return nil, nil
	}
	answer, err := p.guard.cluster.Query(ctx, p.shard, api.ReadOptions{}, &queryv1.Query{
		NamespaceId: cmd.GetNamespaceId(), Body: &queryv1.Query_GetLease{GetLease: &queryv1.GetLease{LeaseId: leaseID}},
	})
	if err != nil || answer.GetRefusal() != nil || answer.GetGetLease().GetLease().GetOwner() == by.GetId() {
		return answer.GetRefusal(), err
	}
	_, refusal := p.guard.decide(ctx, func(t *table) (refusal *logv1.Refusal) {
		_, refusal = t.allow(ctx, cmd.GetNamespaceId(), func(found func(entry.Need)) { found(anyPermission) })
		return refusal
	})
	return refusal, nil
}
