package mutex

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

func newMutexExtendCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "extend [NAME]",
		Short: "Restart the time limit of the enclosing lock command",
		Long: `Restart the --time-limit of the "conclave lock" that runs the calling command. It fails if the
lock was lost. NAME selects a mutex of an outer lock command instead.
It waits through an outage, unless --timeout is given.`,
		Example: `  conclave lock import --time-limit 5m -- sh -c 'for f in *.csv; do ./import "$f" && conclave mutex extend || exit; done'`,
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				args = strings.Split(os.Getenv("CONCLAVE_LOCK"), "\n")
			}
			a.DefaultToNoTimeout(cmd)
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				outer := outerHolds(a)
				slices.Reverse(outer)
				var holds []conclave.HoldRef
				for _, name := range args {
					i := slices.IndexFunc(outer, func(hold conclave.HoldRef) bool { return hold.Name == name })
					if i < 0 {
						return cli.UsageErrorf(`there is no such hold to extend: run this in the command of "conclave lock", in its namespace`)
					}
					holds = append(holds, outer[i])
				}
				if err := c.ExtendHolds(ctx, holds...); err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"names": args}, "OK", []string{"NAMES"}, strings.Join(args, " "))
			})
		},
	}
}
