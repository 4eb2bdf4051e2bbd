package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	conclave "github.com/conclavehq/conclave/sdk"
)

const authHelp = `Turn users on or off. Once they are on, everything that no role permits is refused.

Add the user root first: it may do everything, and only it can manage the others.`

const authExample = `  conclave user add root
  conclave auth enable
  conclave --user root auth status`

func newAuthCommand(a *app) *cobra.Command {
	group := newGroup("auth", "Turn users on or off", authHelp,
		newAuthStatusCommand(a), newAuthEnableCommand(a), newAuthDisableCommand(a), newAuthResetRootCommand(a))
	group.Example = authExample
	return group
}

type authJSON struct {
	Enabled bool     `json:"enabled"`
	User    string   `json:"user"`
	Roles   []string `json:"roles"`
}

func newAuthStatusCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show whether users are on, and who you are",
		Args:  takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				status, err := c.Auth(ctx)
				if err != nil {
					return err
				}
				text := "users are off: everybody may do everything"
				switch {
				case status.Enabled && status.User == "":
					text = "users are on, and you are none of them: set --user, or use the certificate of a user"
				case status.Enabled:
					text = fmt.Sprintf("users are on, and you are %s (%s)", status.User, strings.Join(status.Roles, ", "))
				}
				return a.printOne(authJSON{status.Enabled, status.User, append([]string{}, status.Roles...)}, text,
					[]string{"ENABLED", "USER", "ROLES"}, fmt.Sprint(status.Enabled), status.User, strings.Join(status.Roles, ","))
			})
		},
	}
}

func newAuthEnableCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "enable",
		Short: "Refuse what no role permits",
		Args:  takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.change(cmd, "users are on", a.enableAuth)
		},
	}
}

// enableAuth enables authentication, and warns if the caller's credentials no longer give access.
func (a *app) enableAuth(c *conclave.Client, ctx context.Context) error {
	users, err := c.Users(ctx)
	if err != nil {
		return err
	}
	if err := c.EnableAuth(ctx); err != nil {
		return err
	}
	hasPassword := slices.ContainsFunc(users, func(u conclave.UserInfo) bool { return u.Name == "root" && u.HasPassword })
	if hasPassword && (a.tls.files.Cert == "" || a.login.name() != "") {
		return nil
	}
	const recovery = "root has no password, so only a client certificate with the common name root gives full access; " +
		"without one, run `conclave auth reset-root --data-dir DIR` on a node"
	switch self, err := c.Auth(ctx); {
	case err != nil:
		fmt.Fprintf(a.stderr, "warning: cannot check whether you still have access: %v\n", err)
	case hasPassword && self.User == "":
		fmt.Fprintln(a.stderr, "warning: your certificate does not identify a user, so it is locked out; use --user root from now on")
	case !hasPassword && !slices.Contains(self.Roles, "root"):
		fmt.Fprintln(a.stderr, "warning: you are locked out of administration: "+recovery)
	}
	return nil
}

func newAuthDisableCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "disable",
		Short: "Permit everything to everybody; users and roles stay",
		Args:  takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.change(cmd, "users are off", (*conclave.Client).DisableAuth)
		},
	}
}

// change carries out a change of users or roles, and says what is so afterwards.
func (a *app) change(cmd *cobra.Command, done string, do func(*conclave.Client, context.Context) error) error {
	return a.call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
		if err := do(c, ctx); err != nil {
			return err
		}
		return a.printOne(map[string]any{"done": done}, done, []string{"DONE"}, done)
	})
}
