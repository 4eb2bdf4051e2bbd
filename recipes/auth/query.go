package auth

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// rightsChanges is how many of the last changes of the rights are kept. A node that has not heard
// of more than these reads everything.
const rightsChanges = 1000

func changeKey(r core.Reader, revision uint64) []byte {
	return keys.U64(keys.Prefix(r.Namespace(), keys.RightsChange), revision)
}

func aboutUser(name string) *storagev1.RightsChangeRecord {
	return &storagev1.RightsChangeRecord{User: name}
}

func aboutRole(name string) *storagev1.RightsChangeRecord {
	return &storagev1.RightsChangeRecord{Role: name}
}

// logChange stores what a change of the permissions was about, and removes the oldest such record.
func logChange(tx core.Tx, revision uint64, about *storagev1.RightsChangeRecord) {
	if about != nil {
		core.Save(tx, changeKey(tx, revision), about)
	}
	if revision > rightsChanges {
		tx.Delete(changeKey(tx, revision-rightsChanges))
	}
}

// GetRights returns all users, roles and permissions, or those that changed since the rights that
// the asking node knows.
func GetRights(r core.Reader, q *queryv1.GetRights) (*queryv1.Rights, *logv1.Refusal) {
	rec := LoadRights(r)
	rights := &queryv1.Rights{
		Revision: rec.GetRevision(),
		Enabled:  rec.GetEnabled(),
		Floor:    rec.GetFloor(),
		TokenKey: rec.GetTokenKey(),
		Same:     q.GetKnown() == rec.GetRevision() && q.GetKnownEnabled() == rec.GetEnabled(),

		EtcdCertificates: rec.GetEtcdCertificates(),
		FromEtcd:         rec.GetFromEtcd(),
	}
	if rights.GetSame() || q.GetBrief() {
		return rights, nil
	}
	// Enabling users can change one without a revision.
	if q.GetKnownEnabled() == rec.GetEnabled() && addChanges(r, rights, q.GetKnown()) {
		return rights, nil
	}
	scanUsers(r, func(name string, user *storagev1.UserRecord) { rights.Users = append(rights.Users, userOf(name, user)) })
	core.ScanNames(r, keys.RoleRecord, "", "", func(name string, key, value []byte) bool {
		role := &storagev1.RoleRecord{}
		core.Decode(key, value, role)
		rights.Roles = append(rights.Roles, &queryv1.Role{Name: name, Permissions: role.GetPermissions()})
		return true
	})
	return rights, nil
}

// addChanges adds the users and roles that changed since a revision, as they are now. It returns
// false if not all changes since are kept.
func addChanges(r core.Reader, rights *queryv1.Rights, since uint64) bool {
	if since >= rights.GetRevision() || rights.GetRevision()-since > rightsChanges {
		return false
	}
	users, roles := make(map[string]bool), make(map[string]bool)
	for revision := since + 1; revision <= rights.GetRevision(); revision++ {
		about := &storagev1.RightsChangeRecord{}
		if !core.Load(r, changeKey(r, revision), about) {
			rights.Users, rights.Roles, rights.GoneUsers, rights.GoneRoles = nil, nil, nil, nil
			return false
		}
		if name := about.GetUser(); name != "" && !users[name] {
			users[name] = true
			if user, refusal := loadUser(r, name); refusal == nil {
				rights.Users = append(rights.Users, userOf(name, user))
			} else {
				rights.GoneUsers = append(rights.GoneUsers, name)
			}
		}
		if name := about.GetRole(); name != "" && !roles[name] {
			roles[name] = true
			if role, refusal := loadRole(r, name); refusal == nil {
				rights.Roles = append(rights.Roles, &queryv1.Role{Name: name, Permissions: role.GetPermissions()})
			} else {
				rights.GoneRoles = append(rights.GoneRoles, name)
			}
		}
	}
	rights.Changes = true
	return true
}

func userOf(name string, user *storagev1.UserRecord) *queryv1.User {
	return &queryv1.User{
		Name: name, Id: user.GetId(), PasswordHash: user.GetPasswordHash(), Roles: user.GetRoles(), Credentials: user.GetCredentials(),
		EtcdNamespaceId: user.GetEtcdNamespaceId(),
	}
}
