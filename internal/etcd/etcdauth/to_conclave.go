package etcdauth

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.etcd.io/etcd/api/v3/authpb"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// maxNameBytes is Conclave's limit for the name of a user or a role.
const maxNameBytes = 256

// Commands returns the commands that create the state in a system shard without users and
// roles. Permissions apply to the keys of a namespace. tokenKey is the secret that signs
// tokens if authentication is enabled.
func (s State) Commands(namespace uint32, tokenKey []byte) (commands []*logv1.Command, warnings []string) {
	rights, warnings := s.rights(namespace)
	for _, role := range rights.GetRoles() {
		commands = append(commands, addRole(role.GetName()))
		commands = append(commands, grants(role.GetName(), role.GetPermissions())...)
	}
	for _, user := range rights.GetUsers() {
		commands = append(commands, addUser(user))
	}
	if s.Enabled {
		commands = append(commands, enable(tokenKey))
	}
	return commands, warnings
}

// rights returns the users and roles in Conclave's terms.
func (s State) rights(namespace uint32) (*queryv1.Rights, []string) {
	rights := &queryv1.Rights{Enabled: s.Enabled}
	known := map[string]bool{root: true}
	var invalid []string
	for _, role := range s.Roles {
		name := string(role.GetName())
		if !validName(name) {
			invalid = append(invalid, name)
			continue
		}
		known[name] = true
		rights.Roles = append(rights.Roles, &queryv1.Role{Name: name, Permissions: permissions(role, namespace)})
	}
	for _, user := range s.Users {
		converted := &queryv1.User{Name: string(user.GetName())}
		if !validName(converted.GetName()) {
			invalid = append(invalid, converted.GetName())
			continue
		}
		if !user.GetOptions().GetNoPassword() {
			converted.PasswordHash = user.GetPassword()
		}
		for _, role := range user.GetRoles() {
			if known[role] {
				converted.Roles = append(converted.Roles, role)
			}
		}
		slices.Sort(converted.Roles)
		converted.Roles = slices.Compact(converted.Roles)
		rights.Users = append(rights.Users, converted)
	}
	text := fmt.Sprintf("users and roles are omitted unless their name is UTF-8 of at most %d bytes without control characters", maxNameBytes)
	return rights, warn(nil, text, invalid)
}

func validName(name string) bool {
	return name != "" && len(name) <= maxNameBytes && utf8.ValidString(name) && !strings.ContainsFunc(name, unicode.IsControl)
}

var rightOf = map[authpb.Permission_Type]logv1.Right{
	authpb.Permission_READ:      logv1.Right_RIGHT_READ,
	authpb.Permission_WRITE:     logv1.Right_RIGHT_WRITE,
	authpb.Permission_READWRITE: logv1.Right_RIGHT_READ_WRITE,
}

// permissions returns the permissions of a role in the order of their ranges. etcd can have
// several for one range, which add up; Conclave has one.
func permissions(role *authpb.Role, namespace uint32) []*logv1.Permission {
	var all []*logv1.Permission
	for _, p := range role.GetKeyPermission() {
		if right, ok := rightOf[p.GetPermType()]; ok && coversKeys(p.GetKey(), p.GetRangeEnd()) {
			all = append(all, &logv1.Permission{
				NamespaceId: namespace, Thing: logv1.Thing_THING_KEY, Key: p.GetKey(), RangeEnd: p.GetRangeEnd(), Right: right,
			})
		}
	}
	byRange := func(a, b *logv1.Permission) int {
		return cmp.Or(bytes.Compare(a.GetKey(), b.GetKey()), bytes.Compare(a.GetRangeEnd(), b.GetRangeEnd()))
	}
	slices.SortFunc(all, byRange)
	var merged []*logv1.Permission
	for _, p := range all {
		if last := len(merged) - 1; last >= 0 && byRange(merged[last], p) == 0 {
			merged[last].Right |= p.GetRight()
		} else {
			merged = append(merged, p)
		}
	}
	return merged
}

func addRole(name string) *logv1.Command {
	return &logv1.Command{Body: &logv1.Command_AddRole{AddRole: &logv1.AddRole{Name: name}}}
}

func grants(role string, permissions []*logv1.Permission) (commands []*logv1.Command) {
	for _, p := range permissions {
		commands = append(commands, &logv1.Command{Body: &logv1.Command_GrantPermission{
			GrantPermission: &logv1.GrantPermission{Role: role, Permission: p},
		}})
	}
	return commands
}

func addUser(user *queryv1.User) *logv1.Command {
	return &logv1.Command{Body: &logv1.Command_AddUser{
		AddUser: &logv1.AddUser{Name: user.GetName(), PasswordHash: user.GetPasswordHash(), Roles: user.GetRoles()},
	}}
}

func enable(tokenKey []byte) *logv1.Command {
	return &logv1.Command{Body: &logv1.Command_EnableAuth{EnableAuth: &logv1.EnableAuth{TokenKey: tokenKey, FromEtcd: true}}}
}
