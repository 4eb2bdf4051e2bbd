package kv

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

const compactHelp = `Delete the key history before a revision. Current values are kept. Reads and watches at
older revisions fail afterwards.`

func newCompactCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "compact REVISION",
		Aliases: []string{"compaction"},
		Short:   "Delete the history before a revision",
		Long:    compactHelp,
		Example: "  conclave compact 1000",
		Args:    cli.Args("REVISION"),
		RunE: func(cmd *cobra.Command, args []string) error {
			revision, err := cli.ParseNumber("REVISION", args[0])
			if err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				if err := c.Compact(ctx, conclave.Revision(revision)); err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"compacted_revision": revision},
					fmt.Sprintf("compacted revision %d", revision), []string{"COMPACTED"}, args[0])
			})
		},
	}
}
