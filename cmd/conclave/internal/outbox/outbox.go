package outbox

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/api/relays"
	conclave "github.com/conclavehq/conclave/sdk"
)

const outboxHelp = `Enqueue jobs exactly once if a transaction of PostgreSQL, MariaDB or MySQL commits. The
application inserts them into a table, and a relay moves committed rows to their queues.`

const outboxExample = `  export DATABASE_URL=postgres://app@localhost/billing
  conclave outbox tables --create
  conclave outbox relay --name billing`

// Commands returns the commands outbox and fence.
func Commands(a *cli.App) []*cobra.Command {
	group := cli.NewGroup("outbox", "Relay jobs from a database's transactions", outboxHelp,
		newRelayCommand(a), newReplayCommand(a), newTablesCommand(a, outboxSchema), newListCommand(a), newForgetCommand(a))
	group.Example = outboxExample
	return []*cobra.Command{group, newFenceCommand(a)}
}

// readOutboxes returns the outboxes with a name, or all if there is none.
func readOutboxes(ctx context.Context, c *conclave.Client, args []string) (all []relays.Outbox, err error) {
	prefix := relays.Prefix
	if len(args) > 0 {
		prefix += args[0] + "/"
	}
	for kv, err := range c.All(ctx, prefix, conclave.WithPrefix()) {
		if err != nil {
			return nil, err
		}
		all = relays.Append(all, kv.Key, kv.Value)
	}
	return all, nil
}

type outboxJSON struct {
	Name    string `json:"name"`
	Working int64  `json:"working_relays"`
	Failing int64  `json:"failing_relays"`
	relays.Report
}

func newListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "list [NAME]", Short: "List the outboxes, with their relays and backlogs", Args: cli.Args("[NAME]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				all, err := readOutboxes(ctx, c, args)
				if err != nil {
					return err
				}
				data, rows := []outboxJSON{}, [][]string{}
				for _, o := range all {
					data, rows = append(data, outboxJSON{o.Name, o.Working, o.Failing, o.Report}), append(rows, []string{o.Name, describe(o)})
				}
				return a.Print(output.Result{Data: data, Header: []string{"NAME", "STATUS"}, Rows: rows, Plain: func(w io.Writer) {
					for _, row := range rows {
						fmt.Fprintln(w, output.Printable(row[0]+": "+row[1]))
					}
				}})
			})
		},
	}
}

func describe(o relays.Outbox) string {
	text := "stopped"
	if !o.Stopped() {
		text = fmt.Sprintf("%s, %s, %d rejected", output.Count(o.Working, "relay"), output.Count(o.Backlog, "waiting row"), o.Rejected)
	}
	if o.Oldest() > 0 {
		text += "; the oldest row has waited " + output.FormatDuration(o.Oldest())
	}
	if o.Failing > 0 {
		text += fmt.Sprintf("; %s: %s", output.Count(o.Failing, "failing relay"), output.OneLine(o.Error))
	}
	return text
}

func newForgetCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "forget NAME", Short: "Stop monitoring a retired outbox", Args: cli.Args("NAME"),
		Long: `Remove the finding and the metrics of an outbox whose relays have stopped. This changes
no job and no row. A relay that starts later is monitored again.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				all, err := readOutboxes(ctx, c, args)
				if err != nil {
					return err
				}
				if len(all) == 0 {
					return fmt.Errorf("no outbox is named %q; see conclave outbox list", args[0])
				}
				forgotten := false
				for _, o := range all { // databases can share a name
					unattended := conclave.Version(o.Key + "/").Over(conclave.WithPrefix()).Equal(0)
					result, err := c.Txn().If(unattended).Then(conclave.OpDelete(o.Key),
						conclave.OpDelete(strings.TrimSuffix(o.Key, relays.Status)+relays.Replayed, conclave.WithPrefix())).Commit(ctx)
					if err != nil {
						return err
					}
					forgotten = forgotten || result.Succeeded
				}
				if !forgotten {
					return fmt.Errorf("a relay of outbox %q is running; stop it first, and wait %s if it was killed", args[0], relays.TTL)
				}
				return a.PrintOne(map[string]any{"name": args[0]}, fmt.Sprintf("forgot outbox %q", args[0]), []string{"NAME"}, args[0])
			})
		},
	}
}
