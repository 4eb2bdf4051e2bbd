package auth

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const userHelp = `Manage users and their roles. They take effect once authentication is enabled; see
"conclave auth --help".`

const userExample = `  conclave user add worker --role billing
  conclave user add worker:secret                   # the password is on the command line
  conclave user add n1.example.org --no-password    # authenticates with a client certificate
  conclave user add k8s:system:serviceaccount:shop:worker --no-password --role billing
  conclave user grant-role worker reports
  conclave user add blue --no-password --role blue --etcd-namespace blue`

func newUserCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("user", "Manage users", userHelp,
		newUserAddCommand(a), newUserGetCommand(a), newUserListCommand(a), newUserSetCommand(a),
		newUserPasswdCommand(a), newUserLogoutCommand(a),
		newUserGrantCommand(a), newUserRevokeCommand(a), newUserDeleteCommand(a))
	group.Example = userExample
	return group
}

func newUserAddCommand(a *cli.App) *cobra.Command {
	var roles []string
	var none bool
	var namespace string
	cmd := &cobra.Command{
		Use:   "add NAME[:PASSWORD]",
		Short: "Add a user",
		Long: `Add a user. If the argument has no password, it is read from the terminal or from the
first line of standard input. With --no-password, the whole argument is the name, including
any colons, as in ISSUER:SUBJECT.`,
		Args: cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, password, given := strings.Cut(args[0], ":")
			if none {
				name, password = args[0], ""
			}
			if cmd.Flags().Changed(etcdNamespaceFlag) && namespace == "" {
				return cli.UsageErrorf("--etcd-namespace must not be empty")
			}
			if !none && !given {
				var err error
				if password, err = newPassword(cmd.Context(), a, name); err != nil {
					return err
				}
			}
			return applyChange(a, cmd, fmt.Sprintf("user %s added", name), func(c *conclave.Client, ctx context.Context) error {
				return c.AddEtcdUser(ctx, name, password, namespace, roles...)
			})
		},
	}
	cmd.Flags().StringSliceVar(&roles, "role", nil, "role to grant to the user; can be repeated")
	cmd.Flags().BoolVar(&none, "no-password", false, "authenticate only with a client certificate or an ID token")
	cmd.Flags().StringVar(&namespace, etcdNamespaceFlag, "", "namespace that the user gets through etcd's API, instead of the node's --etcd-namespace; authentication must be enabled")
	return cmd
}

const etcdNamespaceFlag = "etcd-namespace"

func newUserSetCommand(a *cli.App) *cobra.Command {
	var namespace string
	cmd := &cobra.Command{
		Use:   "set NAME --etcd-namespace NAMESPACE",
		Short: "Change the namespace that a user gets through etcd's API",
		Long: `Change the namespace that a user gets through etcd's API, and end the user's streams
there. Data and permissions do not move. Authentication must be enabled.`,
		Example: `  conclave user set blue --etcd-namespace blue
  conclave user set blue --etcd-namespace ''    # the node's --etcd-namespace`,
		Args: cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed(etcdNamespaceFlag) {
				return cli.UsageErrorf("--etcd-namespace is required")
			}
			done := fmt.Sprintf("%s has the etcd namespace %s", args[0], cmp.Or(namespace, "of the node"))
			return applyChange(a, cmd, done, func(c *conclave.Client, ctx context.Context) error {
				return c.SetEtcdNamespace(ctx, args[0], namespace)
			})
		},
	}
	cmd.Flags().StringVar(&namespace, etcdNamespaceFlag, "", "the namespace, or '' for the node's --etcd-namespace")
	return cmd
}

type userJSON struct {
	Name        string   `json:"name"`
	Roles       []string `json:"roles"`
	HasPassword bool     `json:"has_password"`
	// EtcdNamespace is "@ID" if the namespace was deleted.
	EtcdNamespace string `json:"etcd_namespace,omitempty"`
}

// userTable returns a table of users. It has a column for etcd namespaces if any user has one.
func userTable(users []conclave.UserInfo) (views []userJSON, table output.Result) {
	views, table.Header = []userJSON{}, []string{"NAME", "ROLES", "HAS PASSWORD"}
	if slices.ContainsFunc(users, func(u conclave.UserInfo) bool { return u.EtcdNamespace != "" }) {
		table.Header = append(table.Header, "ETCD NAMESPACE")
	}
	for _, u := range users {
		views = append(views, userJSON{u.Name, append([]string{}, u.Roles...), u.HasPassword, u.EtcdNamespace})
		row := []string{u.Name, strings.Join(u.Roles, ","), fmt.Sprint(u.HasPassword), u.EtcdNamespace}
		table.Rows = append(table.Rows, row[:len(table.Header)])
	}
	table.Data = views
	return views, table
}

func newUserGetCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "get NAME",
		Short: "Show a user's roles and etcd namespace",
		Args:  cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				users, err := c.Users(ctx)
				if err != nil {
					return err
				}
				views, table := userTable(slices.DeleteFunc(users, func(u conclave.UserInfo) bool { return u.Name != args[0] }))
				if len(views) == 0 {
					return &conclave.Error{Reason: "USER_NOT_FOUND", Message: fmt.Sprintf("user %q does not exist", args[0])}
				}
				table.Data = views[0]
				return a.Print(table)
			})
		},
	}
}

func newUserListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List all users with their roles",
		Args:  cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				users, err := c.Users(ctx)
				if err != nil {
					return err
				}
				_, table := userTable(users)
				return a.Print(table)
			})
		},
	}
}

func newUserPasswdCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "passwd NAME",
		Short: "Change a user's password and revoke the user's login tokens",
		Args:  cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := newPassword(cmd.Context(), a, args[0])
			if err != nil {
				return err
			}
			return applyChange(a, cmd, fmt.Sprintf("password of %s changed", args[0]), func(c *conclave.Client, ctx context.Context) error {
				return c.ChangePassword(ctx, args[0], password)
			})
		},
	}
}

func newUserLogoutCommand(a *cli.App) *cobra.Command {
	return newChangeCommand(a, "logout NAME", "Revoke all login tokens of a user", "%s is logged out",
		func(ctx context.Context, c *conclave.Client, args []string) error {
			return c.RevokeTokens(ctx, args[0])
		})
}

func newUserGrantCommand(a *cli.App) *cobra.Command {
	return newChangeCommand(a, "grant-role NAME ROLE", "Grant a role to a user", "%s has the role %s",
		func(ctx context.Context, c *conclave.Client, args []string) error {
			return c.GrantRole(ctx, args[0], args[1])
		})
}

func newUserRevokeCommand(a *cli.App) *cobra.Command {
	return newChangeCommand(a, "revoke-role NAME ROLE", "Revoke a role from a user", "%s no longer has the role %s",
		func(ctx context.Context, c *conclave.Client, args []string) error {
			return c.RevokeRole(ctx, args[0], args[1])
		})
}

func newUserDeleteCommand(a *cli.App) *cobra.Command {
	return newChangeCommand(a, "delete NAME", "Delete a user", "user %s deleted",
		func(ctx context.Context, c *conclave.Client, args []string) error { return c.DeleteUser(ctx, args[0]) })
}

// newPassword reads a user's new password, after any prompt for the password of --user.
func newPassword(ctx context.Context, a *cli.App, name string) (string, error) {
	if _, err := a.Dial(ctx); err != nil {
		return "", err
	}
	return a.ReadNewPassword(ctx, name)
}
