package rate

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

const limitHelp = `Apply a rate limit across all hosts. Each name is a token bucket that refills at a steady
rate, up to a burst size.`

const limitExample = `  conclave limit take api --rate 10/s --burst 20 && ./call-api
  conclave limit take mails --rate 100/h --wait 5m && ./send-mail
  conclave limit set api --rate 2/s                 # override the rate for all clients`

// Commands returns the limit command.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newLimitCommand(a)}
}

func newLimitCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("limit", "Apply rate limits", limitHelp,
		newLimitTakeCommand(a), newLimitSetCommand(a), newLimitUnsetCommand(a),
		rates.ShowCommand(a, "show NAME", "Show the rate and the remaining tokens of a limit", getRate),
		rates.ListCommand(a, "List limits that have a configured rate or are not full"))
	group.Example = limitExample
	return group
}

func newLimitTakeCommand(a *cli.App) *cobra.Command {
	var (
		rate   cli.RateFlags
		tokens int
		wait   time.Duration
	)
	cmd := &cobra.Command{
		Use:   "take NAME --rate N/TIME [--burst N] [--wait TIME]",
		Short: "Take a token, or fail with the time to retry",
		Long: `Take a token. If none is available, the exit code is 7 and the message says when to retry.
With --wait, the command waits for the token, but fails immediately if that would take
longer than --wait.

A rate set with "conclave limit set" takes precedence, and makes --rate optional.`,
		Args: cli.Args("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			options, err := rate.Options(cmd)
			if err != nil {
				return err
			}
			if tokens < 1 {
				return cli.UsageErrorf("--tokens %d: must be 1 or more", tokens)
			}
			if wait < 0 || wait > cli.MaxTTL {
				return cli.UsageErrorf("--wait %s: must be 0s to %s", output.FormatDuration(wait), output.FormatDuration(cli.MaxTTL))
			}
			taken, err := takeTokens(cmd.Context(), a, args[0], options, tokens, wait)
			if err != nil {
				return err
			}
			return a.PrintOne(map[string]any{"name": args[0], "tokens": tokens, "left": taken.Left, "waited": output.Duration(taken.Wait)},
				fmt.Sprintf("took %d of %s, %d left", tokens, args[0], taken.Left),
				[]string{"NAME", "TOKENS", "LEFT"}, args[0], fmt.Sprint(tokens), fmt.Sprint(taken.Left))
		},
	}
	rate.Define(cmd, "refill rate, such as 10/s, 100/h or 5/10m")
	cmd.Flags().IntVar(&tokens, "tokens", 1, "number of tokens to take")
	cmd.Flags().DurationVar(&wait, "wait", 0, "maximum time to wait for the tokens")
	return cmd
}

// takeTokens takes tokens and waits until they are due. If it is interrupted, it returns them.
func takeTokens(ctx context.Context, a *cli.App, name string, options []conclave.RateOption, tokens int, wait time.Duration) (taken conclave.Reservation, err error) {
	err = a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
		taken, err = c.Rate(name, options...).Reserve(ctx, tokens, wait)
		return err
	})
	if err != nil || pause.For(ctx, taken.Wait) {
		return taken, err
	}
	err = a.Call(context.WithoutCancel(ctx), func(ctx context.Context, c *conclave.Client) error { return c.Rate(name).Cancel(ctx, taken) })
	if err != nil {
		a.Notef("the tokens were not returned: %v", err)
	}
	return taken, ctx.Err()
}

func newLimitSetCommand(a *cli.App) *cobra.Command {
	var rate cli.RateFlags
	cmd := &cobra.Command{
		Use:               "set NAME --rate N/TIME [--burst N]",
		Short:             "Set a rate that overrides the clients' rates",
		Args:              cli.Args("NAME"),
		ValidArgsFunction: a.Complete(rates.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			options, err := rate.Options(cmd)
			if err == nil && options == nil {
				err = cli.UsageErrorf("--rate is missing: it %s", cli.RateRule)
			}
			if err != nil {
				return err
			}
			return setRate(cmd.Context(), a, args[0], options)
		},
	}
	rate.Define(cmd, "refill rate, such as 10/s, 100/h or 5/10m (required)")
	return cmd
}

func newLimitUnsetCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:               "unset NAME",
		Short:             "Remove the rate override",
		Args:              cli.Args("NAME"),
		ValidArgsFunction: a.Complete(rates.Names),
		RunE:              func(cmd *cobra.Command, args []string) error { return setRate(cmd.Context(), a, args[0], nil) },
	}
}

// setRate sets or removes the override, and prints the effective rate.
func setRate(ctx context.Context, a *cli.App, name string, options []conclave.RateOption) error {
	return a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
		if err := c.Rate(name).Set(ctx, options...); err != nil {
			return err
		}
		r, err := c.Rate(name).Info(ctx)
		if err != nil {
			return err
		}
		return a.Print(rates.Result(r))
	})
}

type rateJSON struct {
	Name   string          `json:"name"`
	Tokens int64           `json:"tokens,omitempty"`
	Period output.Duration `json:"period,omitempty"`
	Burst  int64           `json:"burst,omitempty"`
	Set    bool            `json:"set"`
	Left   int64           `json:"left"`
	FullIn output.Duration `json:"full_in"`
}

func rateView(r *conclave.RateInfo) rateJSON {
	return rateJSON{r.Name, r.Tokens, output.Duration(r.Period), r.Burst, r.Set, r.Left, output.Duration(r.FullIn)}
}

var rates = cli.Resource[*conclave.RateInfo, rateJSON]{
	List: func(c *conclave.Client, ctx context.Context, prefix string) iter.Seq2[*conclave.RateInfo, error] {
		return c.Rates(ctx, prefix)
	},
	Name: func(r *conclave.RateInfo) string { return r.Name }, View: rateView, Header: []string{"NAME", "RATE", "BURST", "SET BY", "LEFT", "FULL IN"}, Row: rateRow,
}

func rateRow(r *conclave.RateInfo) []string {
	if r.Tokens == 0 {
		return []string{r.Name, "", "", "callers", "all", "0s"}
	}
	by := "callers"
	if r.Set {
		by = "administrator"
	}
	return []string{r.Name, Format(r), fmt.Sprint(r.Burst), by, fmt.Sprint(r.Left), output.FormatDuration(r.FullIn)}
}

// Format returns a rate in the syntax of --rate.
func Format(r *conclave.RateInfo) string {
	period := output.FormatDuration(r.Period)
	if len(period) == 2 && period[0] == '1' {
		period = period[1:] // 10/s, as in --rate
	}
	return fmt.Sprintf("%d/%s", r.Tokens, period)
}

func getRate(c *conclave.Client, ctx context.Context, name string) (*conclave.RateInfo, error) {
	return c.Rate(name).Info(ctx)
}
