package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/security/rootreset"
)

const resetRootHelp = `Reset a lost root password.

Run this on the host of any running node, with write access to the node's data
directory. No endpoint, certificate or password is needed, but the cluster must have
a quorum. Authentication stays enabled, and root's login tokens are revoked.

The new password is read from the terminal or from the first line of standard input.`

// resetRootTimeout is how long the node may take, including an election.
const resetRootTimeout = 20 * time.Second

// ResetRootCommand returns the command "auth reset-root", which works through a node's data
// directory.
func ResetRootCommand(a *cli.App) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:     "reset-root",
		Short:   "Set a new root password through a node's data directory",
		Long:    resetRootHelp,
		Example: "  conclave auth reset-root --data-dir /var/lib/conclave",
		Args:    cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if dir == "" {
				return cli.UsageErrorf("--data-dir is required: set it to the data directory of a running node")
			}
			name, err := cluster.NodeName(dir)
			if err != nil {
				return err
			}
			if name == "" {
				return cli.UsageErrorf("--data-dir %s is not the data directory of a node: use the --data-dir of a running node", dir)
			}
			password, err := a.ReadNewPassword(cmd.Context(), "root")
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), resetRootTimeout)
			defer cancel()
			err = rootreset.Request(ctx, dir, password)
			if errors.Is(err, rootreset.ErrNotApplied) {
				return fmt.Errorf("%w: check that node %s is running, that the cluster has a quorum and that the user root exists; the node's log has the cause", err, name)
			}
			if err != nil {
				return fmt.Errorf("cannot reset the password of root: %w", err)
			}
			const done = "password of root changed"
			return a.PrintOne(map[string]any{"done": done}, done, []string{"DONE"}, done)
		},
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "data directory of a running node")
	return cmd
}
