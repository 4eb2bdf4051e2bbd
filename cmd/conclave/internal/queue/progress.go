package queue

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

func newQueueProgressCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "progress QUEUE JOB RECEIPT NOTE",
		Short: "Report the progress of a claimed job, and extend its claim",
		Long: `Attach a note to a claimed job, which "conclave queue peek" and the console show. The claim
is extended by its --claim-for, and its session is renewed. A note is truncated to 1,024 bytes.`,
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
				if err := renewSessionOf(ctx, c, args[0], id, receipt); err != nil {
					return err
				}
				return printOutcome(a, args[0], id, "extended")
			})
		},
	}
}

// renewSessionOf renews the session of a claim, which "queue take" without a command has left to expire.
func renewSessionOf(ctx context.Context, c *conclave.Client, queue string, id conclave.JobID, receipt conclave.Token) error {
	info, err := c.Queue(queue).Get(ctx, id)
	if errors.Is(err, conclave.ErrPermissionDenied) {
		return nil // such a user is a worker with a command, which renews its own session
	}
	if err == nil && info.Receipt == receipt {
		_, err = c.RenewLease(ctx, info.Lease)
	}
	return err
}
