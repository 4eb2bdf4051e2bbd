package etcdauth

import (
	"bytes"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// FromRights returns all users and roles, with their permissions for the keys of a namespace,
// as etcd stores them.
func FromRights(rights *queryv1.Rights, namespace uint32) (s State, warnings []string) {
	s = State{Enabled: rights.GetEnabled(), Revision: rights.GetRevision()}
	for _, user := range rights.GetUsers() {
		s.Users = append(s.Users, &authpb.User{
			Name: []byte(user.GetName()), Password: user.GetPasswordHash(), Roles: user.GetRoles(),
			Options: &authpb.UserAddOptions{NoPassword: len(user.GetPasswordHash()) == 0},
		})
	}
	var narrowed []string
	for _, role := range rights.GetRoles() {
		converted, complete := keyRole(role, namespace)
		s.Roles = append(s.Roles, converted)
		if !complete {
			narrowed = append(narrowed, role.GetName())
		}
	}
	return s, warn(nil, "permissions other than read and write on this namespace's keys, in the roles", narrowed)
}

// keyRole returns the part of a role that etcd can express, and whether that is all of it.
func keyRole(role *queryv1.Role, namespace uint32) (converted *authpb.Role, complete bool) {
	converted, complete = &authpb.Role{Name: []byte(role.GetName())}, true
	for _, p := range role.GetPermissions() {
		here := p.GetNamespaceId() == 0 || p.GetNamespaceId() == namespace
		ofKeys := p.GetThing() == logv1.Thing_THING_KEY || p.GetThing() == logv1.Thing_THING_UNSPECIFIED
		admin := p.GetRight()&logv1.Right_RIGHT_ADMIN != 0
		if !here || p.GetThing() != logv1.Thing_THING_KEY || admin {
			complete = false
		}
		key := p.GetKey()
		if len(key) == 0 && len(p.GetRangeEnd()) > 0 {
			key = []byte{0} // etcd sorts the empty key after all others
		}
		if !here || !ofKeys || !coversKeys(key, p.GetRangeEnd()) {
			continue
		}
		var kind authpb.Permission_Type
		switch {
		case admin, p.GetRight() == logv1.Right_RIGHT_READ_WRITE:
			kind = authpb.Permission_READWRITE
		case p.GetRight() == logv1.Right_RIGHT_WRITE:
			kind = authpb.Permission_WRITE
		case p.GetRight() == logv1.Right_RIGHT_READ:
			kind = authpb.Permission_READ
		default:
			continue
		}
		converted.KeyPermission = append(converted.KeyPermission, &authpb.Permission{PermType: kind, Key: key, RangeEnd: p.GetRangeEnd()})
	}
	// etcd searches the permissions of a role by key.
	slices.SortStableFunc(converted.KeyPermission, func(a, b *authpb.Permission) int { return bytes.Compare(a.GetKey(), b.GetKey()) })
	return converted, complete
}
