package counter

import (
	"context"
	"fmt"
	"io"
	"iter"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	conclave "github.com/conclavehq/conclave/sdk"
)

const counterHelp = `Update atomic counters, allocate unique IDs, or wait for a counter to reach a value.
Counters start at 0 and do not need to be created.`

const counterExample = `  conclave counter add orders 1                  # print the new value
  conclave counter add seats --min 0 -- -1       # exit code 7 if no seat is left
  conclave counter take invoice 100              # print the first and last of 100 IDs
  conclave counter wait done 5 --wait 10m        # wait until the counter reaches 5`

// Commands returns the counter command.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newCounterCommand(a)}
}

func newCounterCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("counter", "Update counters and allocate IDs", counterHelp, newCounterAddCommand(a), newCounterSetCommand(a),
		newCounterTakeCommand(a), newCounterDeleteCommand(a), WaitCommand(a, stillBelow),
		counters.ShowCommand(a, "show NAME", "Show a counter and its waiters", getCounter),
		counters.ListCommand(a, "List counters that are not 0 or have allocated IDs"))
	group.Example = counterExample
	return group
}

// parseWhole reads a number that may be negative.
func parseWhole(what, given string) (int64, error) {
	n, err := strconv.ParseInt(given, 10, 64)
	if err != nil {
		return 0, cli.UsageErrorf("%s %q: must be a whole number", what, given)
	}
	return n, nil
}

// printValueOf prints a counter's value.
func printValueOf(a *cli.App, name string, value int64) error {
	return a.PrintOne(map[string]any{"name": name, "value": value}, fmt.Sprint(value), []string{"NAME", "VALUE"}, name, fmt.Sprint(value))
}

// counterCommand returns a command that takes a counter's name and a number.
func counterCommand(a *cli.App, use, short, what string, run func(cmd *cobra.Command, c *conclave.Counter, name string, n int64) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: cli.Args("NAME", what), ValidArgsFunction: a.Complete(counters.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := parseWhole(what, args[1])
			if err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				cmd.SetContext(ctx)
				return run(cmd, c.Counter(args[0]), args[0], n)
			})
		},
	}
}

func newCounterAddCommand(a *cli.App) *cobra.Command {
	var least, most int64
	var clamp bool
	cmd := counterCommand(a, "add NAME N [--min N] [--max N] [--clamp]", "Add to a counter and print its new value", "N",
		func(cmd *cobra.Command, c *conclave.Counter, name string, n int64) error {
			var options []conclave.AddOption
			if cmd.Flags().Changed("min") {
				options = append(options, conclave.NotBelow(least))
			}
			if cmd.Flags().Changed("max") {
				options = append(options, conclave.NotAbove(most))
			}
			if clamp {
				options = append(options, conclave.Clamped())
			}
			value, err := c.Add(cmd.Context(), n, options...)
			if err != nil {
				return err
			}
			return printValueOf(a, name, value)
		})
	cmd.Flags().Int64Var(&least, "min", 0, "fail if the counter would fall below this value (default: no limit)")
	cmd.Flags().Int64Var(&most, "max", 0, "fail if the counter would rise above this value (default: no limit)")
	cmd.Flags().BoolVar(&clamp, "clamp", false, "stop at --min or --max instead of failing")
	return cmd
}

func newCounterSetCommand(a *cli.App) *cobra.Command {
	var expected int64
	var given bool
	cmd := counterCommand(a, "set NAME N [--if N] [--given]", "Set a counter", "N",
		func(cmd *cobra.Command, c *conclave.Counter, name string, n int64) error {
			var options []conclave.SetOption
			if cmd.Flags().Changed("if") {
				options = append(options, conclave.IfValueIs(expected))
			}
			if given {
				options = append(options, conclave.GivenElsewhere())
			}
			value, err := c.Set(cmd.Context(), n, options...)
			if err != nil {
				return err
			}
			return printValueOf(a, name, value)
		})
	cmd.Flags().Int64Var(&expected, "if", 0, "set the counter only if it has this value (default: always)")
	cmd.Flags().BoolVar(&given, "given", false, "mark IDs up to N as allocated by another system; new IDs continue 1000000 higher")
	return cmd
}

func newCounterTakeCommand(a *cli.App) *cobra.Command {
	return counterCommand(a, "take NAME N", "Allocate N IDs and print the first and last", "N",
		func(cmd *cobra.Command, c *conclave.Counter, name string, n int64) error {
			if n < 1 {
				return cli.UsageErrorf("N %d: must be 1 or more", n)
			}
			ids, err := c.Take(cmd.Context(), n)
			if err != nil {
				return err
			}
			return a.PrintOne(map[string]any{"name": name, "first": ids.First, "last": ids.Last}, fmt.Sprint(ids.First, " ", ids.Last),
				[]string{"NAME", "FIRST", "LAST"}, name, fmt.Sprint(ids.First), fmt.Sprint(ids.Last))
		})
}

func stillBelow(name string, n int64, bound time.Duration) string {
	return fmt.Sprintf("counter %q is still below %d after %s; set a longer --wait", name, n, output.FormatDuration(bound))
}

// WaitCommand returns the command that waits for a counter to reach a value. late formats the
// message for a timeout.
func WaitCommand(a *cli.App, late func(name string, n int64, bound time.Duration) string) *cobra.Command {
	session := runner.SessionFlags{}
	var wait time.Duration
	cmd := &cobra.Command{
		Use: "wait NAME N [--wait TIME]", Short: "Wait until a counter reaches N and print its value",
		Args: cli.Args("NAME", "N"), ValidArgsFunction: a.Complete(counters.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := parseWhole("N", args[1])
			if err != nil {
				return err
			}
			if err := cli.CheckNotNegative(cmd, "wait"); err != nil {
				return err
			}
			s, err := session.Open(cmd.Context(), a)
			if err != nil {
				return err
			}
			defer runner.CloseSession(cmd.Context(), a, s)
			ctx := cmd.Context()
			if cmd.Flags().Changed("wait") {
				bound, cancel := context.WithTimeout(ctx, wait)
				defer cancel()
				ctx = bound
			}
			value, err := s.WaitForCounter(ctx, args[0], n)
			if err != nil && ctx.Err() != nil && cmd.Context().Err() == nil {
				// A short --wait, such as 0, can end before the first response.
				if value, err = counterValue(cmd.Context(), a, args[0]); err == nil && value < n {
					return cli.Exit(cli.ExitNo, late(args[0], n, wait))
				}
			}
			if err != nil {
				return err
			}
			return printValueOf(a, args[0], value)
		},
	}
	session.Define(cmd)
	cmd.Flags().DurationVar(&wait, "wait", 0, "maximum time to wait (default: no limit)")
	return cmd
}

func counterValue(ctx context.Context, a *cli.App, name string) (value int64, err error) {
	err = a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
		info, err := c.Counter(name).Info(ctx)
		if err == nil {
			value = info.Value
		}
		return err
	})
	return value, err
}

var counters = cli.Resource[*conclave.CounterInfo, counterJSON]{
	List: (*conclave.Client).Counters, Name: func(c *conclave.CounterInfo) string { return c.Name },
	View: counterView, Header: []string{"NAME", "VALUE", "GIVEN"}, Row: counterRow, Plain: printCounter,
}

func getCounter(c *conclave.Client, ctx context.Context, name string) (*conclave.CounterInfo, error) {
	return c.Counter(name).Info(ctx)
}

func printCounter(w io.Writer, c *conclave.CounterInfo) {
	fmt.Fprintf(w, "counter: %s\nvalue:   %d\ngiven:   IDs up to %d\n", c.Name, c.Value, c.Given)
	for _, waiter := range c.Waiters {
		fmt.Fprintf(w, "  %s waits for %d since %s\n", waiter.Card, waiter.AtLeast, output.FormatTime(waiter.Card.Since))
	}
}

type counterJSON struct {
	Name    string `json:"name"`
	Value   int64  `json:"value"`
	Given   int64  `json:"given"`
	Waiting int    `json:"waiting,omitempty"`
}

func counterView(c *conclave.CounterInfo) counterJSON {
	return counterJSON{c.Name, c.Value, c.Given, len(c.Waiters)}
}

func counterRow(c *conclave.CounterInfo) []string {
	return []string{c.Name, fmt.Sprint(c.Value), fmt.Sprint(c.Given)}
}

// Names lists counter names for shell completion.
func Names(ctx context.Context, c *conclave.Client, prefix string) iter.Seq2[string, error] {
	return counters.Names(ctx, c, prefix)
}
