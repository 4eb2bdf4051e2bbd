package history

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/mutex"
	conclave "github.com/conclavehq/conclave/sdk"
)

const help = `Show who had a mutex, an election's term, a service's instances or a group's partitions, and
why that ended, newest first. Without NAME, it shows all that has ended or changed.

The output says which period it covers, and names its gaps. Nodes keep seven days by default.
Ordinary holds of busy or ever new names are summarized by the minute.`

const example = `  conclave history invoice/42 --since 24h
  conclave history scheduler --at 03:12
  conclave history web web-3
  conclave history --lost --since 1h
  conclave history --contended`

// pageSize is the most records of one call.
const pageSize = 1000

// flags are those of the command.
type flags struct {
	since, until, at string
	lost, contended  bool
	limit            int
}

// Commands returns the history command.
func Commands(a *cli.App) []*cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use: "history [NAME [INSTANCE|PARTITION]]", Short: "Show who had a resource, and why that ended", Long: help, Example: example,
		Args: cli.Args("[NAME]", "[INSTANCE]"), ValidArgsFunction: a.Complete(mutex.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			period, err := f.period(time.Now())
			switch {
			case err != nil:
				return err
			case f.limit < 1:
				return cli.UsageErrorf("--limit must be at least 1")
			case f.at != "" && f.since+f.until != "":
				return cli.UsageErrorf("--at cannot be combined with --since or --until")
			case f.contended && (len(args) > 0 || f.lost):
				return cli.UsageErrorf("--contended ranks all locks, and takes neither NAME nor --lost")
			case len(args) > 0 && args[0] == "":
				return cli.UsageErrorf("NAME is empty")
			}
			args = append(args, "", "")
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				if f.contended {
					return printContended(ctx, a, c, period, min(f.limit, pageSize))
				}
				return printRecords(ctx, a, c, conclave.HistoryQuery{Name: args[0], Part: args[1], Since: period.Since, Until: period.Until, Lost: f.lost}, f.limit)
			})
		},
	}
	set := cmd.Flags()
	set.StringVar(&f.since, "since", "", "show only what lasted until this `TIME` or later, such as 24h, 14:05 or '2026-03-01 14:05'")
	set.StringVar(&f.until, "until", "", "show only what had begun by this `TIME`")
	set.StringVar(&f.at, "at", "", "show who had it at this `TIME`; 03:12 is that whole minute")
	set.BoolVar(&f.lost, "lost", false, "show only expiries, disconnects, breaks, handovers and time limits")
	set.BoolVar(&f.contended, "contended", false, "show the locks with the most waiting")
	set.IntVar(&f.limit, "limit", 100, "show at most this many rows")
	return []*cobra.Command{cmd}
}

// period returns the period that the flags select.
func (f flags) period(now time.Time) (p conclave.Period, err error) {
	if f.at != "" {
		p.Since, err = parseTime("--at", f.at, now)
		return conclave.Period{Since: p.Since, Until: endOf(f.at, p.Since)}, err
	}
	if f.since != "" {
		if p.Since, err = parseTime("--since", f.since, now); err != nil {
			return p, err
		}
	}
	if f.until != "" {
		p.Until, err = parseTime("--until", f.until, now)
		if p.Until = endOf(f.until, p.Until); err == nil && p.Until.Before(p.Since) {
			err = cli.UsageErrorf("--until is before --since")
		}
	}
	return p, err
}

// parseTime is cli.ParsePastTime, but a time of day that has not come yet is yesterday's.
func parseTime(flag, given string, now time.Time) (time.Time, error) {
	at, err := cli.ParsePastTime(flag, given, now)
	if err != nil && at.After(now) && !strings.Contains(given, "-") {
		return at.AddDate(0, 0, -1), nil
	}
	return at, err
}

// endOf returns the end of the minute or the second that a time was given as.
func endOf(given string, at time.Time) time.Time {
	switch _, age := cli.ParseAge(given); {
	case age || strings.Contains(given, "."):
		return at
	case strings.Count(given, ":") == 1:
		return at.Add(time.Minute - time.Millisecond)
	}
	return at.Add(time.Second - time.Millisecond)
}
