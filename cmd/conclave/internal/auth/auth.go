package auth

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

const authHelp = `Enable or disable authentication. While it is enabled, clients must authenticate, and their
roles decide what they may read and change (RBAC).

Add the user root first. It has all permissions and manages the other users.`

const authExample = `  conclave user add root
  conclave auth enable
  conclave --user root auth status`

// Commands returns the auth, user, role and cert commands. resetRoot becomes a subcommand of
// auth; it is passed in because it reads a data directory, which needs the server's packages.
func Commands(a *cli.App, resetRoot *cobra.Command) []*cobra.Command {
	return []*cobra.Command{newAuthCommand(a, resetRoot), newUserCommand(a), newRoleCommand(a), newCertCommand(a)}
}

func newAuthCommand(a *cli.App, resetRoot *cobra.Command) *cobra.Command {
	group := cli.NewGroup("auth", "Manage authentication", authHelp,
		newAuthStatusCommand(a), newAuthEnableCommand(a), newAuthDisableCommand(a), resetRoot)
	group.Example = authExample
	return group
}

type authJSON struct {
	Enabled bool     `json:"enabled"`
	User    string   `json:"user"`
	Roles   []string `json:"roles"`
}

func newAuthStatusCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the authentication status and the current user",
		Args:  cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				status, err := c.Auth(ctx)
				if err != nil {
					return err
				}
				text := "users are off: authentication is disabled"
				switch {
				case status.Enabled && status.User == "":
					text = "users are on, and you are not authenticated: set --user, or use a user's client certificate"
				case status.Enabled:
					text = fmt.Sprintf("users are on, and you are %s (%s)", status.User, strings.Join(status.Roles, ", "))
				}
				return a.PrintOne(authJSON{status.Enabled, status.User, append([]string{}, status.Roles...)}, text,
					[]string{"ENABLED", "USER", "ROLES"}, fmt.Sprint(status.Enabled), status.User, strings.Join(status.Roles, ","))
			})
		},
	}
}

func newAuthEnableCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "enable",
		Short: "Enable authentication",
		Args:  cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return applyChange(a, cmd, "users are on", func(c *conclave.Client, ctx context.Context) error { return enableAuth(ctx, a, c) })
		},
	}
}

// enableAuth enables authentication, and warns if the caller's credentials no longer give access.
func enableAuth(ctx context.Context, a *cli.App, c *conclave.Client) error {
	users, err := c.Users(ctx)
	if err != nil {
		return err
	}
	if err := c.EnableAuth(ctx); err != nil {
		return err
	}
	hasPassword := slices.ContainsFunc(users, func(u conclave.UserInfo) bool { return u.Name == "root" && u.HasPassword })
	if hasPassword && (!a.HasClientCert() || a.UserName() != "") {
		return nil
	}
	const recovery = "root has no password, so only a client certificate with the common name root gives full access; " +
		"without one, run `conclave auth reset-root --data-dir DIR` on a node"
	switch self, err := c.Auth(ctx); {
	case err != nil:
		fmt.Fprintf(a.Stderr(), "warning: cannot check whether you still have access: %v\n", err)
	case hasPassword && self.User == "":
		fmt.Fprintln(a.Stderr(), "warning: your certificate does not identify a user, so it is locked out; use --user root from now on")
	case !hasPassword && !slices.Contains(self.Roles, "root"):
		fmt.Fprintln(a.Stderr(), "warning: you are locked out of administration: "+recovery)
	}
	return nil
}

func newAuthDisableCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "disable",
		Short: "Disable authentication, keeping users and roles",
		Args:  cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return applyChange(a, cmd, "users are off", (*conclave.Client).DisableAuth)
		},
	}
}

// newChangeCommand returns a command without flags, which takes the arguments of its usage line. done is a format for those.
func newChangeCommand(a *cli.App, use, short, done string, do func(context.Context, *conclave.Client, []string) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: cli.Args(strings.Fields(use)[1:]...),
		RunE: func(cmd *cobra.Command, args []string) error {
			var names []any
			for _, name := range args {
				names = append(names, name)
			}
			return applyChange(a, cmd, fmt.Sprintf(done, names...), func(c *conclave.Client, ctx context.Context) error { return do(ctx, c, args) })
		},
	}
}

// applyChange changes users or roles and prints the confirmation done.
func applyChange(a *cli.App, cmd *cobra.Command, done string, do func(*conclave.Client, context.Context) error) error {
	return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
		if err := do(c, ctx); err != nil {
			return err
		}
		return a.PrintOne(map[string]any{"done": done}, done, []string{"DONE"}, done)
	})
}
