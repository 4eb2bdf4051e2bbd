package why

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/mutex"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const whyHelp = `Explain what a mutex, election, barrier, queue, schedule, service, counter, rate limit,
partition group or outbox is waiting for. The output names the holders, when their holds
began and expire, what they are waiting for in turn, and the command that ends the wait.
It ends with the last change and its cause; conclave history has the earlier ones.

With JOB or INSTANCE, this explains one job or service instance.`

const whyExample = `  conclave why invoice/42
  conclave why emails 17
  conclave why nightly`

// Commands returns the why and status commands.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newWhyCommand(a), newStatusCommand(a)}
}

func newWhyCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "why NAME [JOB|INSTANCE]", Short: "Explain what a resource is waiting for", Long: whyHelp, Example: whyExample,
		Args: cli.Args("NAME", "[JOB]"), ValidArgsFunction: a.Complete(mutex.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				explanation, err := c.Explain(ctx, args[0], strings.Join(args[1:], ""))
				if invalid, ok := errors.AsType[*conclave.Error](err); ok && errors.Is(err, conclave.ErrInvalid) {
					return cli.UsageErrorf("%s", invalid.Message)
				}
				if err != nil {
					return err
				}
				return printExplanation(a, args[0], strings.Join(args[1:], ""), explanation)
			})
		},
	}
}

func printExplanation(a *cli.App, name, part string, e *conclave.Explanation) error {
	if len(e.Sentences) == 0 {
		nothing := fmt.Sprintf("no holders or waiters found for %q", name)
		if e.Restricted {
			nothing += " among the resources that this user can read"
		}
		if len(e.LastChange.Phrases) == 0 {
			return cli.Exit(cli.ExitFailed, nothing)
		}
		if part != "" {
			nothing = fmt.Sprintf("service %q has no instance %q now", name, part)
		}
		e.Sentences = []conclave.Sentence{{Phrases: []any{nothing}}}
	}
	if last := e.LastChange.Phrases; len(last) > 0 {
		e.Sentences = append(e.Sentences, conclave.Sentence{Phrases: append([]any{"last change: "}, last...)})
	}
	var lines []string
	var rows [][]string
	for _, s := range e.Sentences {
		line := strings.Repeat("  ", s.Depth) + format(a.CommandPrefix(), s)
		lines, rows = append(lines, line), append(rows, []string{line})
	}
	if e.Truncated {
		a.Notef("the explanation is truncated; ask about one of the resources in it")
	}
	data := map[string]any{"name": name, "why": lines}
	if len(e.RootBlockers) > 0 {
		data["root_blockers"] = e.RootBlockers
	}
	if len(e.Cycle) > 0 {
		data["cycle"] = e.Cycle
	}
	return a.Print(output.Result{Data: data, Header: []string{"WHY"}, Rows: rows, Plain: func(w io.Writer) { fmt.Fprintln(w, strings.Join(lines, "\n")) }})
}
