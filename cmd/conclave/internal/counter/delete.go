package counter

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

func newCounterDeleteCommand(a *cli.App) *cobra.Command {
	var which conclave.CounterDeletion
	cmd := &cobra.Command{
		Use:   "delete NAME [--prefix] [--force]",
		Short: "Delete a counter, or all counters with a prefix",
		Long: `Delete counters, so that they are 0 and use no storage, and print how many were deleted.
Counters that have allocated IDs are kept unless --force is given, and the exit code is then 1.

Counters are deleted in batches of 1000, and --timeout applies to each batch.`,
		Example: `  conclave counter delete seats
  conclave counter delete --prefix usage/2026-01-`,
		Args: cli.Args("NAME"), ValidArgsFunction: a.Complete(counters.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if which.Name = args[0]; which.Name == "" { // probably an unset variable
				return cli.UsageErrorf("NAME must not be empty")
			}
			c, err := a.Dial(cmd.Context())
			if err != nil {
				return err
			}
			deleted, kept, err := c.DeleteCounters(cmd.Context(), which, conclave.WithStepTimeout(a.Timeout()))
			if err != nil {
				if deleted > 0 {
					a.Notef("%d counters were deleted before the error; repeat the command to delete the others", deleted)
				}
				return err
			}
			err = a.PrintOne(map[string]any{"deleted": deleted, "kept": kept}, fmt.Sprint(deleted), []string{"DELETED", "KEPT"}, fmt.Sprint(deleted), fmt.Sprint(kept))
			if err == nil && kept > 0 {
				return cli.Exit(cli.ExitFailed, fmt.Sprintf("kept %d that have allocated IDs; --force deletes them too, and they then allocate the same IDs again", kept))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&which.Prefix, "prefix", false, "delete all counters whose names start with NAME")
	cmd.Flags().BoolVar(&which.Force, "force", false, "also delete counters that have allocated IDs; requires the admin permission")
	return cmd
}
