package election

import (
	"context"
	"fmt"
	"os"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

// This file has what the command of "conclave elect" does with its term.

// enclosingTerm returns the term of the innermost enclosing elect command in this namespace, or 0.
func enclosingTerm(a *cli.App) (name string, term conclave.Token) {
	number, err := strconv.ParseInt(os.Getenv("CONCLAVE_TERM"), 10, 64)
	if err != nil || !a.InheritsNamespace() {
		return "", 0
	}
	return os.Getenv("CONCLAVE_ELECTION"), conclave.Token(number)
}

// checkOutsideTerm rejects a campaign that would wait for the term of an enclosing command.
func checkOutsideTerm(ctx context.Context, a *cli.App, name string) error {
	outer, term := enclosingTerm(a)
	if outer != name {
		return nil
	}
	return a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
		// If the term cannot be read, it counts as current.
		if info, err := c.Election(name).Info(ctx); err == nil && (info.Leader == nil || info.Leader.Term != term) {
			return nil
		}
		return cli.Exit(cli.ExitFailed, fmt.Sprintf("deadlock: this command runs in term %d of election %q, and waits for that term to end", term, name))
	})
}

func newElectionExtendCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "extend",
		Short: "Restart the time limit of the enclosing elect command",
		Long: `Restart the --time-limit of the "conclave elect" that runs the calling command. It fails if the term was lost.
It waits through an outage, unless --timeout is given.`,
		Example: `  conclave elect scheduler "$(hostname)" --time-limit 1m -- sh -c 'while ./round && conclave election extend; do sleep 10; done'`,
		Args:    cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			a.DefaultToNoTimeout(cmd)
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				name, term := enclosingTerm(a)
				if term == 0 {
					return cli.UsageErrorf(`there is no term to extend: run this in the command of "conclave elect", in its namespace`)
				}
				if err := c.Election(name).Extend(ctx, term); err != nil {
					return err
				}
				return a.PrintOne(map[string]any{"name": name, "term": term}, "OK", []string{"NAME", "TERM"}, name, term.String())
			})
		},
	}
}
