package outbox

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/sdk/outbox"
)

const replayHelp = `Add the rows that relays have kept to the outbox again, after a restore or the promotion
of a standby. Both print the time to use. The running relays then enqueue them, also those
whose jobs were not lost, with the same job keys and deduplication IDs as before. Repeating
the command adds no job twice. It exits with 1 if some rows of that period were not kept.
This does not contact the cluster.`

func newReplayCommand(a *cli.App) *cobra.Command {
	var d database
	var given string
	cmd := &cobra.Command{
		Use: "replay --since TIME", Short: "Enqueue relayed rows again after a restore", Long: replayHelp, Args: cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			since, err := cli.ParsePastTime("--since", given, time.Now())
			if err != nil {
				return err
			}
			db, err := d.open(cmd.Context())
			if err != nil {
				return err
			}
			defer db.Close()
			rows, complete, err := outbox.New(db, d.dialect).Replay(cmd.Context(), since)
			if err != nil {
				return err
			}
			err = a.PrintOne(map[string]any{"rows": rows}, "added "+output.Count(rows, "row")+" to the outbox", []string{"ROWS"}, fmt.Sprint(rows))
			if err == nil && !complete {
				return errors.New("rows may be missing, because the relays have not kept all rows since that time; enqueue their jobs from the application's own data")
			}
			return err
		},
	}
	d.define(cmd)
	cmd.Flags().StringVar(&given, "since", "", "replay the rows that were relayed since this time, such as 2026-03-01T14:05:30Z or 2h")
	return cmd
}
