package auth

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// Root is the name of the user and of the role that may do everything.
const Root = "root"

// firstRights is the revision of the rights before any change.
const firstRights = 1

// AddUser adds a user.
func AddUser(tx core.Tx, cmd *logv1.AddUser) (*logv1.RightsChange, *logv1.Refusal) {
	if tx.Get(userKey(tx, cmd.GetName())) != nil {
		return nil, core.Refuse(logv1.Reason_REASON_USER_EXISTS, "user %q exists", cmd.GetName())
	}
	if refusal := checkMapping(tx, cmd.GetEtcdNamespaceId()); refusal != nil {
		return nil, refusal
	}
	user := &storagev1.UserRecord{PasswordHash: cmd.GetPasswordHash(), EtcdNamespaceId: cmd.GetEtcdNamespaceId()}
	for _, role := range cmd.GetRoles() {
		if refusal := checkRole(tx, role); refusal != nil {
			return nil, refusal
		}
		user.Roles, _ = with(user.Roles, role)
	}
	rights := LoadRights(tx)
	rights.LastUserId++
	user.Id, user.Credentials = rights.LastUserId, rights.GetRevision()+1
	core.Save(tx, userKey(tx, cmd.GetName()), user)
	return changeRights(tx, rights, false, aboutUser(cmd.GetName())), nil
}

// DeleteUser deletes a user. The ID is not used again.
func DeleteUser(tx core.Tx, cmd *logv1.DeleteUser) (*logv1.RightsChange, *logv1.Refusal) {
	rights := LoadRights(tx)
	if rights.GetEnabled() && cmd.GetName() == Root {
		return nil, rootNeeded()
	}
	if _, refusal := loadUser(tx, cmd.GetName()); refusal != nil {
		return nil, refusal
	}
	tx.Delete(userKey(tx, cmd.GetName()))
	return changeRights(tx, rights, true, aboutUser(cmd.GetName())), nil
}

// ChangePassword replaces a user's password and ends the user's tokens.
func ChangePassword(tx core.Tx, cmd *logv1.ChangePassword) (*logv1.RightsChange, *logv1.Refusal) {
	user, refusal := loadUser(tx, cmd.GetName())
	if refusal != nil {
		return nil, refusal
	}
	rights := LoadRights(tx)
	user.PasswordHash = cmd.GetPasswordHash()
	user.Credentials = rights.GetRevision() + 1
	core.Save(tx, userKey(tx, cmd.GetName()), user)
	return changeRights(tx, rights, true, aboutUser(cmd.GetName())), nil
}

// RevokeTokens ends a user's tokens.
func RevokeTokens(tx core.Tx, cmd *logv1.RevokeTokens) (*logv1.RightsChange, *logv1.Refusal) {
	user, refusal := loadUser(tx, cmd.GetName())
	if refusal != nil {
		return nil, refusal
	}
	rights := LoadRights(tx)
	user.Credentials = rights.GetRevision() + 1
	core.Save(tx, userKey(tx, cmd.GetName()), user)
	return changeRights(tx, rights, true, aboutUser(cmd.GetName())), nil
}

// GrantRole gives a role to a user. As in etcd, a role that the user has is no change.
func GrantRole(tx core.Tx, cmd *logv1.GrantRole) (*logv1.RightsChange, *logv1.Refusal) {
	user, refusal := loadUser(tx, cmd.GetUser())
	if refusal == nil {
		refusal = checkRole(tx, cmd.GetRole())
	}
	if refusal != nil {
		return nil, refusal
	}
	rights, added := LoadRights(tx), false
	if user.Roles, added = with(user.Roles, cmd.GetRole()); !added {
		return &logv1.RightsChange{Revision: rights.GetRevision()}, nil
	}
	core.Save(tx, userKey(tx, cmd.GetUser()), user)
	return changeRights(tx, rights, false, aboutUser(cmd.GetUser())), nil
}

// RevokeRole takes a role from a user.
func RevokeRole(tx core.Tx, cmd *logv1.RevokeRole) (*logv1.RightsChange, *logv1.Refusal) {
	rights := LoadRights(tx)
	if rights.GetEnabled() && cmd.GetUser() == Root && cmd.GetRole() == Root {
		return nil, rootNeeded()
	}
	user, refusal := loadUser(tx, cmd.GetUser())
	if refusal != nil {
		return nil, refusal
	}
	var had bool
	if user.Roles, had = without(user.Roles, cmd.GetRole()); !had {
		return nil, core.Refuse(logv1.Reason_REASON_ROLE_NOT_GRANTED, "user %q does not have the role %q", cmd.GetUser(), cmd.GetRole())
	}
	core.Save(tx, userKey(tx, cmd.GetUser()), user)
	return changeRights(tx, rights, true, aboutUser(cmd.GetUser())), nil
}

// AddRole adds a role. Of several permissions for the same names, the first counts.
func AddRole(tx core.Tx, cmd *logv1.AddRole) (*logv1.RightsChange, *logv1.Refusal) {
	if tx.Get(roleKey(tx, cmd.GetName())) != nil {
		return nil, core.Refuse(logv1.Reason_REASON_ROLE_EXISTS, "role %q exists", cmd.GetName())
	}
	permissions := slices.CompactFunc(slices.SortedStableFunc(slices.Values(cmd.GetPermissions()), comparePermissions),
		func(a, b *logv1.Permission) bool { return comparePermissions(a, b) == 0 })
	core.Save(tx, roleKey(tx, cmd.GetName()), &storagev1.RoleRecord{Permissions: permissions})
	return changeRights(tx, LoadRights(tx), false, aboutRole(cmd.GetName())), nil
}

// DeleteRole deletes a role and takes it from all users.
func DeleteRole(tx core.Tx, cmd *logv1.DeleteRole) (*logv1.RightsChange, *logv1.Refusal) {
	rights := LoadRights(tx)
	if rights.GetEnabled() && cmd.GetName() == Root {
		return nil, rootNeeded()
	}
	if _, refusal := loadRole(tx, cmd.GetName()); refusal != nil {
		return nil, refusal
	}
	tx.Delete(roleKey(tx, cmd.GetName()))
	changed := map[string]*storagev1.UserRecord{}
	var names []string
	scanUsers(tx, func(name string, user *storagev1.UserRecord) {
		var had bool
		if user.Roles, had = without(user.Roles, cmd.GetName()); had {
			changed[name], names = user, append(names, name)
		}
	})
	for _, name := range names {
		core.Save(tx, userKey(tx, name), changed[name])
	}
	return changeRights(tx, rights, true, nil), nil
}

// GrantPermission adds a permission to a role, or changes its right.
func GrantPermission(tx core.Tx, cmd *logv1.GrantPermission) (*logv1.RightsChange, *logv1.Refusal) {
	role, refusal := loadRole(tx, cmd.GetRole())
	if refusal != nil && !cmd.GetCreate() {
		return nil, refusal
	}
	takes := false
	i, found := slices.BinarySearchFunc(role.Permissions, cmd.GetPermission(), comparePermissions)
	if found {
		before, after := role.Permissions[i].GetRight(), cmd.GetPermission().GetRight()
		takes = before&^after != 0 && after&logv1.Right_RIGHT_ADMIN == 0
		role.Permissions[i] = cmd.GetPermission()
	} else {
		role.Permissions = slices.Insert(role.Permissions, i, cmd.GetPermission())
	}
	core.Save(tx, roleKey(tx, cmd.GetRole()), role)
	return changeRights(tx, LoadRights(tx), takes, aboutRole(cmd.GetRole())), nil
}

// RevokePermission takes a permission from a role.
func RevokePermission(tx core.Tx, cmd *logv1.RevokePermission) (*logv1.RightsChange, *logv1.Refusal) {
	role, refusal := loadRole(tx, cmd.GetRole())
	if refusal != nil {
		return nil, refusal
	}
	i, found := slices.BinarySearchFunc(role.Permissions, cmd.GetPermission(), comparePermissions)
	if !found {
		return nil, core.Refuse(logv1.Reason_REASON_PERMISSION_NOT_GRANTED, "role %q has no permission for exactly these names", cmd.GetRole())
	}
	role.Permissions = slices.Delete(role.Permissions, i, i+1)
	core.Save(tx, roleKey(tx, cmd.GetRole()), role)
	return changeRights(tx, LoadRights(tx), true, aboutRole(cmd.GetRole())), nil
}

// EnableAuth turns users on. As in etcd, this does not change the revision, and does
// nothing if they are on.
func EnableAuth(tx core.Tx, cmd *logv1.EnableAuth) (*logv1.RightsChange, *logv1.Refusal) {
	rights := LoadRights(tx)
	if rights.GetEnabled() {
		return &logv1.RightsChange{Revision: rights.GetRevision(), Floor: rights.GetFloor()}, nil
	}
	root, refusal := loadUser(tx, Root)
	if refusal != nil {
		return nil, core.Refuse(logv1.Reason_REASON_ROOT_NOT_FOUND, "there is no user %q, who could manage the others", Root)
	}
	if _, has := slices.BinarySearch(root.Roles, Root); !has {
		if !cmd.GetGrantRoot() {
			return nil, core.Refuse(logv1.Reason_REASON_ROOT_NOT_FOUND, "user %q does not have the role %q", Root, Root)
		}
		root.Roles, _ = with(root.Roles, Root)
		core.Save(tx, userKey(tx, Root), root)
		if tx.Get(roleKey(tx, Root)) == nil {
			core.Save(tx, roleKey(tx, Root), &storagev1.RoleRecord{})
		}
	}
	rights.Enabled, rights.TokenKey = true, cmd.GetTokenKey()
	// Stored, so that an upgrade does not change which certificates identify users.
	rights.EtcdCertificates, rights.FromEtcd = core.Since(tx, core.Format8) || cmd.GetFromEtcd(), cmd.GetFromEtcd()
	rights.Floor = rights.GetRevision()
	saveRights(tx, rights)
	tx.SetFloor(rights.GetFloor(), false)
	return &logv1.RightsChange{Revision: rights.GetRevision(), Floor: rights.GetFloor()}, nil
}

// DisableAuth turns users off. It does nothing if they are off, and fails while a user is mapped.
func DisableAuth(tx core.Tx, _ *logv1.DisableAuth) (*logv1.RightsChange, *logv1.Refusal) {
	rights := LoadRights(tx)
	if !rights.GetEnabled() {
		return &logv1.RightsChange{Revision: rights.GetRevision()}, nil
	}
	var mapped []string
	scanUsers(tx, func(name string, user *storagev1.UserRecord) {
		if user.GetEtcdNamespaceId() != 0 {
			mapped = append(mapped, name)
		}
	})
	if len(mapped) > 0 {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT,
			"user %q has an etcd namespace, and without authentication all etcd clients would share one; clear the etcd namespaces of all users first", mapped[0])
	}
	rights.Enabled, rights.TokenKey, rights.EtcdCertificates, rights.FromEtcd = false, nil, false, false
	rights.Revision++
	logChange(tx, rights.GetRevision(), &storagev1.RightsChangeRecord{})
	rights.Floor = rights.GetRevision()
	saveRights(tx, rights)
	tx.SetFloor(rights.GetFloor(), true)
	return &logv1.RightsChange{Revision: rights.GetRevision(), Floor: rights.GetFloor()}, nil
}

// RaiseFloor tells a shard from which revision of the rights on it takes commands.
func RaiseFloor(tx core.Tx, cmd *logv1.RaiseFloor) (*logv1.RaiseFloorResult, *logv1.Refusal) {
	tx.SetFloor(cmd.GetRevision(), cmd.GetOff())
	return &logv1.RaiseFloorResult{}, nil
}

// changeRights takes the next revision of the rights. If the change takes something away,
// commands that were let in by earlier rights are refused from now on. about may be nil if the
// change was about more than one user or role.
func changeRights(tx core.Tx, rights *storagev1.RightsRecord, takes bool, about *storagev1.RightsChangeRecord) *logv1.RightsChange {
	rights.Revision++
	logChange(tx, rights.GetRevision(), about)
	change := &logv1.RightsChange{Revision: rights.GetRevision()}
	if takes && rights.GetEnabled() {
		rights.Floor = rights.GetRevision()
		change.Floor = rights.GetFloor()
		tx.SetFloor(rights.GetFloor(), false)
	}
	saveRights(tx, rights)
	return change
}

// LoadRights returns the record that says whether authentication is enabled, and the revision of the permissions.
func LoadRights(r core.Reader) *storagev1.RightsRecord {
	rights := &storagev1.RightsRecord{Revision: firstRights}
	core.Load(r, keys.Prefix(r.Namespace(), keys.RightsRecord), rights)
	return rights
}

func saveRights(tx core.Tx, rights *storagev1.RightsRecord) {
	tx.NextRevision()
	core.Save(tx, keys.Prefix(tx.Namespace(), keys.RightsRecord), rights)
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_System{System: &queryv1.SystemEvent{Rights: rights.GetRevision()}}})
}

func userKey(r core.Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.UserRecord), name)
}

func loadUser(r core.Reader, name string) (*storagev1.UserRecord, *logv1.Refusal) {
	user := &storagev1.UserRecord{}
	if !core.Load(r, userKey(r, name), user) {
		return nil, core.Refuse(logv1.Reason_REASON_USER_NOT_FOUND, "there is no user %q", name)
	}
	return user, nil
}

func scanUsers(r core.Reader, visit func(name string, user *storagev1.UserRecord)) {
	core.ScanNames(r, keys.UserRecord, "", "", func(name string, key, value []byte) bool {
		user := &storagev1.UserRecord{}
		core.Decode(key, value, user)
		visit(name, user)
		return true
	})
}

func roleKey(r core.Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.RoleRecord), name)
}

// loadRole returns a role. If there is none, it returns an empty role and a rejection.
func loadRole(r core.Reader, name string) (*storagev1.RoleRecord, *logv1.Refusal) {
	role := &storagev1.RoleRecord{}
	if !core.Load(r, roleKey(r, name), role) {
		return role, core.Refuse(logv1.Reason_REASON_ROLE_NOT_FOUND, "there is no role %q", name)
	}
	return role, nil
}

// checkRole refuses to give a role that does not exist. The role "root" needs no record.
func checkRole(r core.Reader, name string) *logv1.Refusal {
	if name == Root {
		return nil
	}
	_, refusal := loadRole(r, name)
	return refusal
}

func rootNeeded() *logv1.Refusal {
	return core.Refuse(logv1.Reason_REASON_ROOT_NEEDED, "while users are on, user %q has to stay, with its role", Root)
}

// comparePermissions orders permissions by what they are for.
func comparePermissions(a, b *logv1.Permission) int {
	return cmp.Or(
		cmp.Compare(a.GetNamespaceId(), b.GetNamespaceId()), cmp.Compare(a.GetThing(), b.GetThing()),
		bytes.Compare(a.GetKey(), b.GetKey()), bytes.Compare(a.GetRangeEnd(), b.GetRangeEnd()),
	)
}

// without returns a sorted list without an element, and whether it was in the list.
func without(list []string, element string) ([]string, bool) {
	i, found := slices.BinarySearch(list, element)
	if !found {
		return list, false
	}
	return slices.Delete(list, i, i+1), true
}

// with returns a sorted list with an element, and whether it is new.
func with(list []string, element string) ([]string, bool) {
	i, found := slices.BinarySearch(list, element)
	if found {
		return list, false
	}
	return slices.Insert(list, i, element), true
}
