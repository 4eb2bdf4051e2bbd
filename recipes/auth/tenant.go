package auth

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// SetEtcdNamespace maps a user to a namespace. It raises the floor, because the user's calls must
// not reach the previous namespace any more.
func SetEtcdNamespace(tx core.Tx, cmd *logv1.SetEtcdNamespace) (*logv1.RightsChange, *logv1.Refusal) {
	user, refusal := loadUser(tx, cmd.GetUser())
	if refusal == nil {
		refusal = checkMapping(tx, cmd.GetNamespaceId())
	}
	if refusal != nil {
		return nil, refusal
	}
	rights := LoadRights(tx)
	if user.GetEtcdNamespaceId() == cmd.GetNamespaceId() {
		return &logv1.RightsChange{Revision: rights.GetRevision()}, nil
	}
	user.EtcdNamespaceId = cmd.GetNamespaceId()
	core.Save(tx, userKey(tx, cmd.GetUser()), user)
	return changeRights(tx, rights, true, aboutUser(cmd.GetUser())), nil
}

// checkMapping rejects a mapping while authentication is disabled. Calls then have no user, so all
// tenants would share one namespace. DisableAuth keeps the same invariant.
func checkMapping(r core.Reader, namespace uint32) *logv1.Refusal {
	if namespace == 0 || LoadRights(r).GetEnabled() {
		return nil
	}
	return core.Refuse(logv1.Reason_REASON_AUTH_DISABLED, "a user can have an etcd namespace only while authentication is enabled")
}
