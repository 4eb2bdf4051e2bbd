// Package etcdauth converts users, roles and the authentication state between etcd and
// Conclave. A conversion never grants more than its input did, and reports what it leaves
// out. All functions are pure.
package etcdauth

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
)

// root is the user and the role that may do everything, in both systems.
const root = "root"

// State is etcd's authentication data. Users and roles are sorted by name.
type State struct {
	Enabled bool
	// Revision counts the changes of users and roles.
	Revision uint64
	Users    []*authpb.User
	Roles    []*authpb.Role
}

// withheldRevision is the revision before any change. An etcd with a user is past it, so
// Withheld cannot be mistaken for real data.
const withheldRevision = 1

// Withheld returns the state for a snapshot that must not contain credentials, of a cluster
// with authentication. A cluster that is restored from it is closed: its only user is root,
// without a password.
func Withheld() State {
	return State{Enabled: true, Revision: withheldRevision, Users: []*authpb.User{
		{Name: []byte(root), Roles: []string{root}, Options: &authpb.UserAddOptions{NoPassword: true}},
	}}
}

// IsWithheld reports whether s is the result of Withheld.
func (s State) IsWithheld() bool {
	return s.Enabled && s.Revision == withheldRevision && len(s.Users) == 1 && len(s.Users[0].GetPassword()) == 0
}

// Empty reports whether s has no users and no roles, and authentication is disabled.
func (s State) Empty() bool { return !s.Enabled && len(s.Users) == 0 && len(s.Roles) == 0 }

// coversKeys reports whether a range contains any key. An empty end means the one key, and
// one zero byte means no upper limit.
func coversKeys(key, end []byte) bool {
	return len(key) > 0 && (len(end) == 0 || bytes.Equal(end, []byte{0}) || bytes.Compare(key, end) < 0)
}

// maxListed is the number of names in a warning.
const maxListed = 10

// warn appends a warning about some users or roles, if there are any.
func warn(warnings []string, text string, names []string) []string {
	if len(names) == 0 {
		return warnings
	}
	var quoted []string
	for _, name := range names[:min(len(names), maxListed)] {
		quoted = append(quoted, strconv.Quote(name))
	}
	text += ": " + strings.Join(quoted, ", ")
	if len(names) > maxListed {
		text += fmt.Sprintf(" and %d more", len(names)-maxListed)
	}
	return append(warnings, text)
}
