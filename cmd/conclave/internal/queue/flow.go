package queue

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	minJobTimeout = 100 * time.Millisecond
	// drainInterval is how often pause --wait counts the claimed jobs.
	drainInterval = 200 * time.Millisecond
)

func checkJobTimeout(d time.Duration) error {
	if d != 0 && d < minJobTimeout {
		return cli.UsageErrorf("--job-timeout %s: must be at least %s, or 0 for none", d, minJobTimeout)
	}
	return nil
}

type policyFlags struct {
	maxRunning, perLane    int
	rate                   cli.RateFlags
	timeout                time.Duration
	retainDone, expireDead time.Duration
}

func newQueueSetCommand(a *cli.App) *cobra.Command {
	var flags policyFlags
	cmd := &cobra.Command{
		Use:   "set QUEUE",
		Short: "Set the limits of a queue, and how long it keeps jobs",
		Long: `Change the given limits of a queue, and keep the others. The value 0 removes a limit. The queue
is created if necessary. Lowering a limit stops no running job. --rate without --burst
resets the burst to its default.`,
		Example: `  conclave queue set crawl --max-running 50 --max-running-per-lane 3 --rate 100/s
  conclave queue set crawl --job-timeout 5m
  conclave queue set crawl --retain-done 24h --expire-dead 168h
  conclave queue set crawl --rate 0`,
		Args:              cli.Args("QUEUE"),
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			options, err := flags.options(cmd)
			if err != nil {
				return err
			}
			return changeFlow(cmd.Context(), a, args[0], policyText, func(ctx context.Context, q *conclave.Queue) error { return q.Set(ctx, options...) })
		},
	}
	cmd.Flags().IntVar(&flags.maxRunning, "max-running", 0, "maximum number of claimed jobs, for all workers together")
	cmd.Flags().IntVar(&flags.perLane, "max-running-per-lane", 0, "maximum number of claimed jobs in each named lane")
	flags.rate.Define(cmd, "average rate of claims, such as 100/s; after an idle time, --burst more can start at once")
	cmd.Flags().DurationVar(&flags.timeout, "job-timeout", 0, "time limit of each attempt, for jobs without their own")
	cmd.Flags().DurationVar(&flags.retainDone, "retain-done", 0, "how long to keep done jobs that have no --retain of their own")
	cmd.Flags().DurationVar(&flags.expireDead, "expire-dead", 0, "remove the jobs that die from now on after this time")
	return cmd
}

func (f *policyFlags) options(cmd *cobra.Command) (options []conclave.PolicyOption, err error) {
	if min(f.maxRunning, f.perLane) < 0 {
		return nil, cli.UsageErrorf("--max-running and --max-running-per-lane must be 0 (for no limit) or more")
	}
	if f.rate.Rate == "0" {
		f.rate.Rate = ""
	} else if f.rate.Rate == "" && cmd.Flags().Changed("rate") {
		return nil, cli.UsageErrorf("--rate is empty: it %s, or 0 for no limit", cli.RateRule)
	}
	rate, err := f.rate.Options(cmd)
	for flag, option := range map[string]conclave.PolicyOption{
		"max-running": conclave.MaxRunning(f.maxRunning), "max-running-per-lane": conclave.MaxRunningPerLane(f.perLane),
		"rate": conclave.MaxRate(rate...), "job-timeout": conclave.JobTimeout(f.timeout),
		"retain-done": conclave.RetainDone(f.retainDone), "expire-dead": conclave.ExpireDead(f.expireDead),
	} {
		if cmd.Flags().Changed(flag) {
			options = append(options, option)
		}
	}
	if err == nil && len(options) == 0 {
		err = cli.UsageErrorf("set --max-running, --max-running-per-lane, --rate, --job-timeout, --retain-done or --expire-dead")
	}
	return options, cmp.Or(err, checkJobTimeout(f.timeout), cli.CheckNotNegative(cmd, "retain-done", "expire-dead"))
}

// changeFlow changes a queue, and prints a part of its new state.
func changeFlow(ctx context.Context, a *cli.App, queue string, text func(*conclave.QueueStats) string, change func(context.Context, *conclave.Queue) error) error {
	return a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
		if err := change(ctx, c.Queue(queue)); err != nil {
			return err
		}
		s, err := c.Queue(queue).Stats(ctx)
		if err != nil {
			return err
		}
		if s.Pause.Paused && s.Enqueued == 0 {
			a.Notef("queue %q has never had a job; check its name", queue)
		}
		return a.PrintOne(statsView(s), fmt.Sprintf("queue %s: %s", queue, text(s)), []string{"QUEUE", "STATE"}, queue, text(s))
	})
}

func policyText(s *conclave.QueueStats) string {
	var limits []string
	p := s.Policy
	if p.MaxRunning > 0 {
		limits = append(limits, fmt.Sprintf("at most %d running", p.MaxRunning))
	}
	if p.MaxRunningPerLane > 0 {
		limits = append(limits, fmt.Sprintf("at most %d running per lane", p.MaxRunningPerLane))
	}
	if p.Rate > 0 {
		limits = append(limits, fmt.Sprintf("%s per %s with a burst of %d", output.Count(p.Rate, "claim"), output.FormatDuration(p.RatePeriod), p.Burst))
	}
	if p.JobTimeout > 0 {
		limits = append(limits, output.FormatDuration(p.JobTimeout)+" per attempt")
	}
	if p.RetainDone > 0 {
		limits = append(limits, "done jobs kept for "+output.FormatDuration(p.RetainDone))
	}
	if p.ExpireDead > 0 {
		limits = append(limits, "dead jobs kept for "+output.FormatDuration(p.ExpireDead))
	}
	return cmp.Or(strings.Join(limits, ", "), "no limits")
}

func pauseText(s *conclave.QueueStats) string {
	if !s.Pause.Paused {
		return "not paused"
	}
	text := "paused since " + output.FormatTime(s.Pause.Since)
	if s.Pause.ResumesIn > 0 {
		text += ", for up to " + output.FormatDuration(s.Pause.ResumesIn) + " more"
	}
	if s.Pause.Reason != "" {
		text += ": " + output.OneLine(s.Pause.Reason)
	}
	return text
}

func newQueuePauseCommand(a *cli.App) *cobra.Command {
	var (
		reason, lane string
		length       time.Duration
		wait         bool
	)
	cmd := &cobra.Command{
		Use:   "pause QUEUE",
		Short: "Stop handing out the jobs of a queue",
		Long: `Stop handing out jobs until "conclave queue resume". Running jobs continue, and jobs can still be
enqueued. The queue is created if necessary. A pause replaces an earlier one, including its end.`,
		Example: `  conclave queue pause crawl --reason "provider outage" --for 10m
  conclave queue pause crawl --wait && ./migrate`,
		Args:              cli.Args("QUEUE"),
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("lane") {
				return changeLane(cmd, a, args[0], lane, "paused", (*conclave.Queue).PauseLane)
			}
			if cmd.Flags().Changed("for") && length <= 0 {
				return cli.UsageErrorf("--for %s: must be positive; omit it to pause until a resume", length)
			}
			err := changeFlow(cmd.Context(), a, args[0], pauseText, func(ctx context.Context, q *conclave.Queue) error { return q.Pause(ctx, reason, length) })
			if err != nil || !wait {
				return err
			}
			if err = awaitDrained(cmd.Context(), a, args[0]); err != nil && cmd.Context().Err() != nil {
				a.Logf("queue %q stays paused", args[0])
			}
			return err
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason to show with the queue")
	cmd.Flags().DurationVar(&length, "for", 0, "resume after this time")
	cmd.Flags().BoolVar(&wait, "wait", false, "return only when no job is claimed")
	cmd.Flags().StringVar(&lane, "lane", "", "pause only this lane of an existing queue; not with --for, --reason or --wait")
	return cmd
}

// awaitDrained waits until a paused queue has no claimed job.
func awaitDrained(ctx context.Context, a *cli.App, queue string) error {
	for last := int64(0); ; {
		var s *conclave.QueueStats
		err := a.Call(ctx, func(ctx context.Context, c *conclave.Client) (err error) {
			s, err = c.Queue(queue).Stats(ctx)
			return err
		})
		switch {
		case err != nil:
			return err
		case !s.Pause.Paused:
			return cli.Exit(cli.ExitFailed, fmt.Sprintf("the pause of queue %q ended before its running jobs did", queue))
		case s.Claimed == 0:
			return nil
		case s.Claimed != last:
			a.Notef("waiting for %s", output.Count(s.Claimed, "claimed job"))
		}
		if last = s.Claimed; !pause.For(ctx, drainInterval) {
			return context.Cause(ctx)
		}
	}
}

func newQueueResumeCommand(a *cli.App) *cobra.Command {
	var lane string
	cmd := &cobra.Command{
		Use:               "resume QUEUE",
		Short:             "End the pause of a queue",
		Long:              "End the pause of a queue. Its paused lanes stay paused: resume each with --lane.",
		Args:              cli.Args("QUEUE"),
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("lane") {
				return changeLane(cmd, a, args[0], lane, "not paused", (*conclave.Queue).ResumeLane)
			}
			return changeFlow(cmd.Context(), a, args[0], pauseText, func(ctx context.Context, q *conclave.Queue) error { return q.Resume(ctx) })
		},
	}
	cmd.Flags().StringVar(&lane, "lane", "", "end the pause of this lane instead")
	return cmd
}
