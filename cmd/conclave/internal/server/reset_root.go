package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/rootreset"
)

const resetRootHelp = `Set a new password for the user root when the old one is lost.

Run it on the machine of any running node, with write access to that node's data
directory. It needs no endpoint, certificate or password. The cluster must have a
quorum. Authentication stays enabled, and root's logins end.

The password is asked for on the terminal, or read from the first line of standard input.`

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
				return cli.UsageErrorf("--data-dir is required: the data directory of a running node")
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
				return fmt.Errorf("%w: check that node %s is running and upgraded, that the cluster has a quorum and that the user root exists; the node's log has the cause", err, name)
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
