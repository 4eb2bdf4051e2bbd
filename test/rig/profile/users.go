package profile

import (
	"context"
	"strings"

	conclave "github.com/conclavehq/conclave/sdk"
)

// User is a user who logs in with a password.
type User struct {
	Name, Password string
	tasks          []Task
}

// Root returns the user who has every permission.
func Root() User { return NamedUser("root") }

// NamedUser describes a user whose role permits the tasks and nothing else.
func NamedUser(name string, tasks ...Task) User {
	return User{Name: name, Password: "profile-password", tasks: tasks}
}

// UserFor is NamedUser with a name that is derived from the permissions, such as
// "user-key.rw-mutex.w", so that a permission error shows the role.
func UserFor(tasks ...Task) User {
	var name strings.Builder
	name.WriteString("user")
	for _, p := range Permissions(tasks...) {
		name.WriteString("-" + p.Thing + ".")
		for _, right := range p.Rights {
			name.WriteString(right[:1])
		}
	}
	return NamedUser(name.String(), tasks...)
}

// Create adds the user and a role of the same name to a cluster.
func (u User) Create(ctx context.Context, root *conclave.Client) error {
	var roles []string
	for _, p := range Permissions(u.tasks...) {
		if err := root.GrantPermission(ctx, u.Name, p); err != nil {
			return err
		}
		roles = []string{u.Name}
	}
	return root.AddUser(ctx, u.Name, u.Password, roles...)
}

// EnableAuth creates [Root] and the users in a new cluster, and enables authentication.
func (p *Profile) EnableAuth(ctx context.Context, endpoints []string, users ...User) error {
	root, err := conclave.Dial(ctx, endpoints, p.DialOptions(Root())...)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // it has no sessions
	for _, u := range append([]User{Root()}, users...) {
		if err := u.Create(ctx, root); err != nil {
			return err
		}
	}
	return root.EnableAuth(ctx)
}
