package apply

import (
	"context"
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

// state is the configuration that a cluster has.
type state struct {
	manifest
	auth conclave.AuthInfo
}

func (s *state) isProtected(user name) bool { return user == root || string(user) == s.auth.User }

// action is a call with the client of a namespace.
type action func(context.Context, *conclave.Client) error

// connection keeps the client of the namespace that was used last. It ignores --namespace.
type connection struct {
	app       *cli.App
	client    *conclave.Client
	namespace name
}

// call runs an action in a namespace or, if that is empty, with any client. --timeout applies to each call.
func (c *connection) call(ctx context.Context, namespace name, do action) error {
	if c.client == nil || namespace != "" && namespace != c.namespace {
		next, err := c.app.DialNamespace(ctx, string(namespace), conclave.WithLoginOf(c.client))
		if err != nil {
			return err
		}
		c.close()
		c.client, c.namespace = next, namespace
	}
	ctx, cancel := c.app.WithTimeout(ctx)
	defer cancel()
	return do(ctx, c.client)
}

func (c *connection) close() {
	if c.client != nil {
		_ = c.client.Close() // it has no session
	}
}

// read returns the cluster's configuration, with the content of the namespaces that are wanted.
func (c *connection) read(ctx context.Context, wanted func(name) bool) (*state, error) {
	s := &state{manifest: manifest{Version: 1, Namespaces: map[name]namespace{}, Roles: map[name][]permission{}, Users: map[name]user{}}}
	for _, read := range []action{s.readCaller, s.readNamespaces, s.readRoles, s.readUsers} {
		if err := c.call(ctx, "", read); err != nil {
			return nil, err
		}
	}
	for n, content := range sorted(s.Namespaces) {
		if !wanted(n) {
			continue
		}
		if err := c.call(ctx, n, content.read); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *state) readCaller(ctx context.Context, c *conclave.Client) (err error) {
	s.auth, err = c.Auth(ctx)
	if err == nil && s.auth.Enabled && s.auth.User != "" && !slices.Contains(s.auth.Roles, root) {
		return cli.Exit(cli.ExitFailed, fmt.Sprintf("apply needs the role root, because other roles may not see all settings; user %q does not have it", s.auth.User))
	}
	return err
}

func (s *state) readNamespaces(ctx context.Context, c *conclave.Client) error {
	all, err := c.Namespaces(ctx)
	for _, n := range all {
		if n.State == "active" {
			s.Namespaces[name(n.Name)] = namespace{
				quota{size(n.MaxBytes), perSecond(n.MaxWrites)}, n.Protected, map[name]policy{}, map[name]limit{}, map[name]schedule{},
			}
		}
	}
	return err
}

func (s *state) readRoles(ctx context.Context, c *conclave.Client) error {
	all, err := c.Roles(ctx)
	for _, role := range all {
		var permissions []permission
		for _, p := range role.Permissions {
			if p.Namespace != deletedNamespace {
				permissions = append(permissions, permissionFrom(p))
			}
		}
		s.Roles[name(role.Name)] = permissions
	}
	delete(s.Roles, root)
	return err
}

func (s *state) readUsers(ctx context.Context, c *conclave.Client) error {
	all, err := c.Users(ctx)
	for _, u := range all {
		s.Users[name(u.Name)] = user{distinct(convert[name](u.Roles)), name(u.EtcdNamespace)}
	}
	return err
}

func (n namespace) read(ctx context.Context, c *conclave.Client) error {
	for q, err := range c.Queues(ctx, "") {
		if err != nil {
			return err
		}
		if q.Policy != (conclave.QueuePolicy{}) {
			n.Queues[name(q.Queue)] = policyFrom(q.Policy)
		}
	}
	for l, err := range c.Rates(ctx, "", conclave.OnlySet()) {
		if err != nil {
			return err
		}
		r := rate{l.Tokens, l.Period}
		n.Limits[name(l.Name)] = limit{r, r.ownBurst(l.Burst)}
	}
	for s, err := range c.Schedules(ctx, "") {
		if err != nil {
			return err
		}
		n.Schedules[name(s.Name)] = scheduleFrom(s)
	}
	return nil
}
