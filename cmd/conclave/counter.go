package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	conclave "github.com/conclavehq/conclave/sdk"
)

const counterHelp = `Count, give out IDs, or wait until something has been counted. Every name is a counter that
is 0.`

const counterExample = `  conclave counter add orders 1                  # prints the new value
  conclave counter add seats --min 0 -- -1       # exit code 1 if there is none left
  conclave counter take invoice 100              # prints the first and the last of 100 IDs
  conclave counter wait done 5 --wait 10m        # until five have said: counter add done 1`

func newCounterCommand(a *app) *cobra.Command {
	group := newGroup("counter", "Count, and give out IDs", counterHelp, newCounterAddCommand(a), newCounterSetCommand(a),
		newCounterTakeCommand(a), newCounterWaitCommand(a, stillBelow),
		counters.showCommand(a, "show NAME", "Show a counter and who waits for it", getCounter),
		counters.listCommand(a, "List the counters that are not 0 or have given IDs"))
	group.Example = counterExample
	return group
}

// parseWhole reads a number that may be negative.
func parseWhole(what, given string) (int64, error) {
	n, err := strconv.ParseInt(given, 10, 64)
	if err != nil {
		return 0, usageErrorf("%s %q: must be a whole number", what, given)
	}
	return n, nil
}

// printValueOf prints where a counter is.
func (a *app) printValueOf(name string, value int64) error {
	return a.printOne(map[string]any{"name": name, "value": value}, fmt.Sprint(value), []string{"NAME", "VALUE"}, name, fmt.Sprint(value))
}

// counterCommand is a command about one counter and a number.
func (a *app) counterCommand(use, short, what string, run func(cmd *cobra.Command, c *conclave.Counter, name string, n int64) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: takes("NAME", what), ValidArgsFunction: a.complete(counterNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := parseWhole(what, args[1])
			if err != nil {
				return err
			}
			return a.call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				cmd.SetContext(ctx)
				return run(cmd, c.Counter(args[0]), args[0], n)
			})
		},
	}
}

func newCounterAddCommand(a *app) *cobra.Command {
	var least, most int64
	var clamp bool
	cmd := a.counterCommand("add NAME N [--min N] [--max N] [--clamp]", "Add to a counter, and print its new value", "N",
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
			return a.printValueOf(name, value)
		})
	cmd.Flags().Int64Var(&least, "min", 0, "fail if the counter would sink below (default: no bound)")
	cmd.Flags().Int64Var(&most, "max", 0, "fail if the counter would rise above (default: no bound)")
	cmd.Flags().BoolVar(&clamp, "clamp", false, "go as far as the bounds allow, instead of failing")
	return cmd
}

func newCounterSetCommand(a *app) *cobra.Command {
	var expected int64
	var given bool
	cmd := a.counterCommand("set NAME N [--if N] [--given]", "Set a counter", "N",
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
			return a.printValueOf(name, value)
		})
	cmd.Flags().Int64Var(&expected, "if", 0, "only if this is its value (default: in any case)")
	cmd.Flags().BoolVar(&given, "given", false, "IDs up to N were given out by something else; the next ones are 1000000 above")
	return cmd
}

func newCounterTakeCommand(a *app) *cobra.Command {
	return a.counterCommand("take NAME N", "Take the next N IDs, and print the first and the last", "N",
		func(cmd *cobra.Command, c *conclave.Counter, name string, n int64) error {
			if n < 1 {
				return usageErrorf("N %d: must be 1 or more", n)
			}
			ids, err := c.Take(cmd.Context(), n)
			if err != nil {
				return err
			}
			return a.printOne(map[string]any{"name": name, "first": ids.First, "last": ids.Last}, fmt.Sprint(ids.First, " ", ids.Last),
				[]string{"NAME", "FIRST", "LAST"}, name, fmt.Sprint(ids.First), fmt.Sprint(ids.Last))
		})
}

func stillBelow(name string, n int64, bound time.Duration) string {
	return fmt.Sprintf("counter %q is still below %d after %s; set a longer --wait", name, n, short(bound))
}

// newCounterWaitCommand returns the command that waits for a value; late says that it did not come.
func newCounterWaitCommand(a *app, late func(name string, n int64, bound time.Duration) string) *cobra.Command {
	session := sessionFlags{}
	var wait time.Duration
	cmd := &cobra.Command{
		Use: "wait NAME N [--wait TIME]", Short: "Wait until a counter is at N or above, and print its value",
		Args: takes("NAME", "N"), ValidArgsFunction: a.complete(counterNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := parseWhole("N", args[1])
			if err != nil {
				return err
			}
			if err := notNegative(cmd, "wait"); err != nil {
				return err
			}
			s, err := session.open(cmd.Context(), a)
			if err != nil {
				return err
			}
			defer a.closeSession(cmd.Context(), s)
			ctx := cmd.Context()
			if cmd.Flags().Changed("wait") {
				bound, cancel := context.WithTimeout(ctx, wait)
				defer cancel()
				ctx = bound
			}
			value, err := s.WaitForCounter(ctx, args[0], n)
			if err != nil && ctx.Err() != nil && cmd.Context().Err() == nil {
				// A short --wait, such as 0, can end before the first response.
				if value, err = a.counterValue(cmd.Context(), args[0]); err == nil && value < n {
					return &exitError{exitFailed, late(args[0], n, wait)}
				}
			}
			if err != nil {
				return err
			}
			return a.printValueOf(args[0], value)
		},
	}
	session.define(cmd)
	cmd.Flags().DurationVar(&wait, "wait", 0, "the longest wait (default: no limit)")
	return cmd
}

func (a *app) counterValue(ctx context.Context, name string) (value int64, err error) {
	err = a.call(ctx, func(ctx context.Context, c *conclave.Client) error {
		info, err := c.Counter(name).Info(ctx)
		if err == nil {
			value = info.Value
		}
		return err
	})
	return value, err
}

var counters = kind[*conclave.CounterInfo, counterJSON]{
	list: (*conclave.Client).Counters, name: func(c *conclave.CounterInfo) string { return c.Name },
	view: counterView, head: []string{"NAME", "VALUE", "GIVEN"}, row: counterRow, plain: printCounter,
}

func getCounter(c *conclave.Client, ctx context.Context, name string) (*conclave.CounterInfo, error) {
	return c.Counter(name).Info(ctx)
}

func printCounter(w io.Writer, c *conclave.CounterInfo) {
	fmt.Fprintf(w, "counter: %s\nvalue:   %d\ngiven:   IDs up to %d\n", c.Name, c.Value, c.Given)
	for _, waiter := range c.Waiters {
		fmt.Fprintf(w, "  %s waits for %d since %s\n", waiter.Card, waiter.AtLeast, clock(waiter.Card.Since))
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
