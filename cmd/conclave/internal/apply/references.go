package apply

import (
	"fmt"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/internal/text/lazy"
)

var namespaceName = lazy.Regexp(`^[a-z0-9][a-z0-9._-]{0,63}$`)

// checkReferences rejects entries that repeat each other, or need something that will not exist.
func (f *file) checkReferences(live *state) error {
	exists := func(n name) bool { return has(f.Namespaces, n) || has(live.Namespaces, n) }
	for n := range sorted(f.Namespaces) {
		if !namespaceName().MatchString(string(n)) {
			return f.errorf(".namespaces."+string(n), "the name must be 1 to 64 of a-z, 0-9, '-', '_' and '.', starting with a letter or digit")
		}
	}
	if has(f.Roles, root) {
		return f.errorf(".roles.root", "this role is built in, and permits everything; remove it from the file")
	}
	for role, permissions := range sorted(f.Roles) {
		lines, granted := map[scope]int{}, byScope(live.Roles[role])
		for i, p := range permissions {
			at := fmt.Sprintf(".roles.%s[%d]", role, i)
			if line := lines[p.scope()]; line != 0 {
				return f.errorf(at, "covers the same names as the permission in line %d; list all rights there", line)
			}
			if strings.HasSuffix(p.Name+p.Prefix, "*") && !has(granted, p.scope()) {
				return f.errorf(at, `"*" is not a wildcard in a name; use prefix without it, or neither name nor prefix for all names`)
			}
			if lines[p.scope()] = f.lines[at].line; p.Namespace != allNamespaces && !exists(p.Namespace) {
				return f.errorf(at+".namespace", "there is no namespace %q; add it to namespaces", p.Namespace)
			}
		}
	}
	for n, u := range sorted(f.Users) {
		at := ".users." + string(n)
		for _, role := range u.Roles {
			if role != root && !has(f.Roles, role) && (f.prunes("roles") || !has(live.Roles, role)) {
				return f.errorf(at+".roles", "there is no role %q, or it would be pruned; add it to roles", role)
			}
		}
		switch {
		case live.isProtected(n) && !slices.Contains(u.Roles, root) && slices.Contains(live.Users[n].Roles, root):
			return f.errorf(at+".roles", "must include root, because apply never removes the access of root or of its caller")
		case u.EtcdNamespace != "" && !live.auth.Enabled:
			return f.errorf(at+".etcd-namespace", "requires authentication; enable it, or remove this field")
		case u.EtcdNamespace != "" && u.EtcdNamespace != live.Users[n].EtcdNamespace && !exists(u.EtcdNamespace):
			return f.errorf(at+".etcd-namespace", "there is no namespace %q; add it to namespaces", u.EtcdNamespace)
		}
	}
	return nil
}

func has[K comparable, V any](entries map[K]V, key K) bool {
	_, found := entries[key]
	return found
}
