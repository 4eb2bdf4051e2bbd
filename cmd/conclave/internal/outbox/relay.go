package outbox

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/api/relays"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/outbox"
	"github.com/conclavehq/conclave/sdk/sqlfence"
)

const relayHelp = `Move the committed rows of the table conclave_outbox to their queues, exactly once. Run
two relays for availability. A relay exits if it cannot start. After that, it retries
failures, follows a switchover of the database, and reports its status to the cluster.

Its user needs write on the queues, and read,write on the keys with the prefix outbox/NAME/.`

const maxNameBytes = 256

type relayFlags struct {
	database
	name         string
	once, rebind bool
	keep         time.Duration
}

func newRelayCommand(a *cli.App) *cobra.Command {
	var f relayFlags
	cmd := &cobra.Command{
		Use: "relay [--name NAME] [--once]", Short: "Move committed rows to their queues", Long: relayHelp, Args: cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context(), a) },
	}
	f.define(cmd)
	cmd.Flags().StringVar(&f.name, "name", "default", "name of the outbox, which all relays of the database share")
	cmd.Flags().BoolVar(&f.once, "once", false, "move the rows that are committed now, and exit; fail if rejected rows remain")
	cmd.Flags().BoolVar(&f.rebind, "rebind", false, "take the table from relays of this name in another cluster or namespace, which must have stopped")
	cmd.Flags().DurationVar(&f.keep, "keep", outbox.DefaultKeep, "keep relayed rows for this long, for outbox replay; 0 keeps none")
	return cmd
}

func (f *relayFlags) run(ctx context.Context, a *cli.App) error {
	if f.name == "" || strings.Contains(f.name, "/") || len(f.name) > maxNameBytes {
		return cli.UsageErrorf("--name must be a word such as billing, without a slash and of at most %d bytes", maxNameBytes)
	}
	if f.keep < 0 {
		return cli.UsageErrorf("--keep %s: must not be negative", f.keep)
	}
	db, err := f.open(ctx)
	if err != nil {
		return err
	}
	defer db.Close()
	client, err := a.DialProbed(ctx, "start the relay", func(ctx context.Context, c *conclave.Client) error {
		_, err := c.Range(ctx, relays.Prefix+f.name+"/", conclave.WithPrefix(), conclave.CountOnly())
		return err
	})
	if err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(a.Stderr(), nil))
	box := outbox.New(db, f.dialect, outbox.WithLogger(log), outbox.WithKeep(f.keep))
	if f.rebind {
		if err := box.Rebind(ctx, client, f.name); err != nil {
			return err
		}
	}
	if f.once {
		rows, err := box.Drain(ctx, client, f.name)
		if err != nil {
			return err
		}
		return a.PrintOne(map[string]any{"rows": rows}, "relayed "+output.Count(int64(rows), "row"), []string{"ROWS"}, fmt.Sprint(rows))
	}

	var listening sync.WaitGroup
	defer listening.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	committed := make(chan struct{}, 1)
	if f.dialect == sqlfence.Postgres {
		listening.Go(func() { f.listen(ctx, log, committed) })
	}
	return box.RelayNotified(ctx, client, f.name, committed)
}
