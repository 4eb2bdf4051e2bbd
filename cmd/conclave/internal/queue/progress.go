package queue

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

func newQueueProgressCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "progress QUEUE JOB RECEIPT NOTE",
		Short: "Report the progress of a claimed job, and extend its claim",
		Long: `Attach a note to a claimed job, which "conclave queue peek" and the console show. The claim
is extended by its --claim-for. A note is truncated to 1,024 bytes.`,
		Example:           `  conclave queue progress "$CONCLAVE_QUEUE" "$CONCLAVE_JOB_ID" "$CONCLAVE_RECEIPT" 'page 3 of 8'`,
		Args:              cli.Args("QUEUE", "JOB", "RECEIPT", "NOTE"),
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, receipt, err := claimArgs(args)
			if err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				if err := c.Queue(args[0]).Progress(ctx, id, receipt, args[3]); err != nil {
					return explainFinished(ctx, c.Queue(args[0]), id, err)
				}
				return printOutcome(a, args[0], id, "extended")
			})
		},
	}
}
