package auth

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const roleHelp = "Manage roles and their permissions (RBAC).\n\n" + rightsHelp

const rightsHelp = `RIGHTS is a comma-separated list of read, write and admin. admin includes the other two and
allows acting on the holds of other users.

RESOURCE is key, mutex, election, queue, service, rate, counter, barrier, partition, lease,
cluster, backup or all. A permission covers all names unless --name, --prefix, --from or
--to is set, which the last four resources do not allow. It needs --namespace or
CONCLAVE_NAMESPACE, with '*' for all namespaces, except for cluster and backup.

"read backup" allows saving backups in the default format, which contain all data.
"read all" does not include it.`

const roleExample = `  conclave role grant billing read,write key --prefix billing/ -n default
  conclave role grant billing write mutex --name invoice -n default
  conclave role grant readers read all -n '*'
  conclave role revoke billing mutex --name invoice -n default`

func newRoleCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("role", "Manage roles and permissions", roleHelp,
		newRoleGrantCommand(a), newRoleRevokeCommand(a), newRoleListCommand(a), newRoleAddCommand(a), newRoleDeleteCommand(a))
	group.Example = roleExample
	return group
}

// allNamespaces is the value of --namespace for a permission in every namespace, also in later ones.
const allNamespaces = "*"

// scopeFlags select the names that a permission covers.
type scopeFlags struct{ name, prefix, from, to string }

func (n *scopeFlags) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&n.name, "name", "", "apply to this name only")
	cmd.Flags().StringVar(&n.prefix, "prefix", "", "apply to names with this prefix")
	cmd.Flags().StringVar(&n.from, "from", "", "apply to names greater than or equal to this one")
	cmd.Flags().StringVar(&n.to, "to", "", "apply to names less than this one; can be combined with --from")
}

// permission returns the permission for a resource type and the names in the flags.
func (n *scopeFlags) permission(a *cli.App, cmd *cobra.Command, thing string) (conclave.Permission, error) {
	if thing == "all" {
		thing = ""
	}
	p := conclave.Permission{
		Namespace: a.Namespace(), Thing: thing, Name: n.name, Prefix: n.prefix, From: []byte(n.from), To: []byte(n.to),
	}
	if p.Namespace == "" && inNamespace(p) {
		return p, cli.UsageErrorf("--namespace is missing: add -n default, another namespace, or -n '*' for all namespaces")
	}
	if p.Namespace == allNamespaces {
		p.Namespace = ""
	}
	var given []string
	for _, flag := range []string{"name", "prefix", "from", "to"} {
		if !cmd.Flags().Changed(flag) {
			continue
		}
		if cmd.Flag(flag).Value.String() == "" { // such as a variable that is not set
			return p, cli.UsageErrorf("--%s must not be empty; omit it for all names", flag)
		}
		given = append(given, flag)
	}
	if len(given) > 1 && given[0] != "from" {
		return p, cli.UsageErrorf("--%s and --%s cannot both be set", given[0], given[1])
	}
	return p, nil
}

func newRoleGrantCommand(a *cli.App) *cobra.Command {
	var n scopeFlags
	cmd := &cobra.Command{
		Use:   "grant ROLE RIGHTS RESOURCE",
		Short: "Grant a permission to a role, creating the role if necessary",
		Long: `Grant a permission to a role, creating the role if necessary. RIGHTS replaces any rights
that the role has for exactly the same names. To exchange one right for another, revoke it first.

` + rightsHelp,
		Example: `  conclave role grant billing read,write key --prefix billing/ -n default
  conclave role grant readers read all -n '*'`,
		Args: cli.Args("ROLE", "RIGHTS", "RESOURCE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := n.permission(a, cmd, args[2])
			if err != nil {
				return err
			}
			p.Rights = strings.Split(args[1], ",")
			return applyChange(a, cmd, fmt.Sprintf("%s may %s %s", args[0], strings.Join(p.Rights, " and "), describePermission(p)),
				func(c *conclave.Client, ctx context.Context) error { return grant(ctx, c, args[0], p) })
		},
	}
	n.flags(cmd)
	return cmd
}

// grant grants a permission, unless it exchanges read for write or the reverse. Its user has then probably meant to add a right.
func grant(ctx context.Context, c *conclave.Client, role string, p conclave.Permission) error {
	other := map[string]string{"read": "write", "write": "read"}[strings.Join(p.Rights, ",")]
	if other == "" {
		return c.GrantPermission(ctx, role, p)
	}
	roles, err := c.Roles(ctx)
	if err != nil {
		return err
	}
	replaced := func(old conclave.Permission) bool {
		return describePermission(old) == describePermission(p) && slices.Equal(old.Rights, []string{other})
	}
	if slices.ContainsFunc(roles, func(r conclave.RoleInfo) bool { return r.Name == role && slices.ContainsFunc(r.Permissions, replaced) }) {
		return fmt.Errorf("%s could no longer %s %s: grant read,write to keep that, or revoke the permission first", role, other, describePermission(p))
	}
	return c.GrantPermission(ctx, role, p)
}

func newRoleRevokeCommand(a *cli.App) *cobra.Command {
	var n scopeFlags
	cmd := &cobra.Command{
		Use:   "revoke ROLE RESOURCE",
		Short: "Revoke a permission from a role",
		Long: `Revoke a permission from a role. The resource, names and namespace must be those of the
grant. For a namespace that was deleted, use --namespace '(deleted)'.`,
		Args: cli.Args("ROLE", "RESOURCE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := n.permission(a, cmd, args[1])
			if err != nil {
				return err
			}
			return applyChange(a, cmd, fmt.Sprintf("%s has no permission for %s any more", args[0], describePermission(p)),
				func(c *conclave.Client, ctx context.Context) error { return c.RevokePermission(ctx, args[0], p) })
		},
	}
	n.flags(cmd)
	return cmd
}

type roleJSON struct {
	Name        string           `json:"name"`
	Permissions []permissionJSON `json:"permissions"`
}

type permissionJSON struct {
	Namespace string      `json:"namespace,omitempty"`
	Thing     string      `json:"thing,omitempty"`
	Name      output.Text `json:"name,omitempty"`
	Prefix    output.Text `json:"prefix,omitempty"`
	From      output.Text `json:"from,omitempty"`
	To        output.Text `json:"to,omitempty"`
	Rights    []string    `json:"rights"`
}

func newRoleListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List all roles with their permissions",
		Args:  cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				roles, err := c.Roles(ctx)
				if err != nil {
					return err
				}
				views, rows := []roleJSON{}, [][]string{}
				for _, r := range roles {
					view := roleJSON{r.Name, []permissionJSON{}}
					for _, p := range r.Permissions {
						view.Permissions = append(view.Permissions, permissionJSON{
							p.Namespace, p.Thing, output.Text(p.Name), output.Text(p.Prefix), output.Text(p.From), output.Text(p.To), p.Rights,
						})
						rows = append(rows, []string{r.Name, strings.Join(p.Rights, ","), describePermission(p)})
					}
					switch {
					case r.Name == "root":
						rows = append(rows, []string{r.Name, "admin", "everything"})
					case len(r.Permissions) == 0:
						rows = append(rows, []string{r.Name, "", ""})
					}
					views = append(views, view)
				}
				return a.Print(output.Result{Data: views, Header: []string{"ROLE", "RIGHTS", "FOR"}, Rows: rows})
			})
		},
	}
}

// describePermission returns the scope of a permission as text.
func describePermission(p conclave.Permission) string {
	out := "everything"
	if p.Thing != "" {
		out = p.Thing
	}
	switch {
	case p.Name != "":
		out += " " + p.Name
	case p.Prefix != "":
		out += " " + p.Prefix + "*"
	case len(p.From) > 0 && len(p.To) > 0:
		out += fmt.Sprintf(" %s up to %s", p.From, p.To)
	case len(p.From) > 0:
		out += fmt.Sprintf(" from %s on", p.From)
	case len(p.To) > 0:
		out += fmt.Sprintf(" up to %s", p.To)
	}
	if p.Namespace != "" {
		out += " in namespace " + p.Namespace
	} else if inNamespace(p) {
		out += " in all namespaces"
	}
	return out
}

func newRoleAddCommand(a *cli.App) *cobra.Command {
	return newChangeCommand(a, "add NAME", "Add a role without permissions", "role %s added",
		func(ctx context.Context, c *conclave.Client, args []string) error { return c.AddRole(ctx, args[0]) })
}

func newRoleDeleteCommand(a *cli.App) *cobra.Command {
	return newChangeCommand(a, "delete NAME", "Delete a role and revoke it from all users", "role %s deleted",
		func(ctx context.Context, c *conclave.Client, args []string) error { return c.DeleteRole(ctx, args[0]) })
}

// inNamespace reports whether a permission is for a resource that belongs to a namespace.
func inNamespace(p conclave.Permission) bool { return p.Thing != "cluster" && p.Thing != "backup" }
