package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const queueKickHelp = `Make dead-lettered or delayed jobs ready. A dead-lettered job gets all its attempts back.
A job of a group stays blocked until its turn.

Without JOB, all dead-lettered jobs are kicked. Delayed jobs, including those waiting for
a retry, are kicked only by ID or with --state delayed. If some listed jobs cannot be
kicked, the others still are, and the exit code is 1.

With JOB and --state claimed, a job is taken from its worker, whose handler may hang. The
attempt does not count, and another worker may start the job before the first has stopped.`

func newQueueKickCommand(a *cli.App) *cobra.Command {
	var (
		limit     int
		names     []string
		lastError string
	)
	cmd := &cobra.Command{
		Use:     "kick QUEUE [JOB...]",
		Aliases: []string{"retry"},
		Short:   "Make dead-lettered or delayed jobs ready",
		Long:    queueKickHelp,
		Example: `  conclave queue kick emails
  conclave queue kick emails 17 18 23
  conclave queue kick emails 17 --state claimed
  conclave queue kick emails --state delayed --limit 100
  conclave queue kick emails --error "smtp: 421 too many connections"`,
		Args:              takesJobs,
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("limit") && limit < 1 {
				return cli.UsageErrorf("--limit %d: must be 1 or more", limit)
			}
			if slices.Equal(names, []string{"claimed"}) {
				return kickClaimed(cmd, a, args)
			}
			ids, states, err := selectJobs(cmd, args[1:], names, []conclave.JobState{conclave.JobDelayed, conclave.JobDead})
			if err != nil {
				return err
			}
			if limit > 0 && len(ids) > limit {
				return cli.UsageErrorf("--limit %d: %d jobs are listed; omit --limit", limit, len(ids))
			}
			return runBulk(cmd.Context(), a, args[0], "kicked", "ready", func(ctx context.Context, b *bulk) error {
				switch {
				case cmd.Flags().Changed("error"):
					b.done, err = b.queue.KickByError(ctx, lastError, b.timeout)
					return b.finish(err)
				case len(ids) == 1:
					if err = b.one(ctx, ids[0], b.queue.KickJob); errors.Is(err, conclave.ErrWrongState) {
						a.Notef("only dead and delayed jobs are kicked; if the job is claimed, add --state claimed to take it from its worker")
					}
					return err
				case len(ids) > 1:
					kicked, skipped, err := b.queue.KickJobs(ctx, ids, b.timeout)
					return b.listed(kicked, skipped, "not found, or neither dead nor delayed", err)
				case len(states) == 0:
					states = []conclave.JobState{conclave.JobDead}
				}
				return b.finish(b.kick(ctx, states, limit))
			})
		},
	}
	cmd.Flags().IntVar(&limit, "limit", 0, "maximum number of jobs (default: all)")
	cmd.Flags().StringSliceVar(&names, "state", nil, "dead, delayed or all (default: dead); with JOB, claimed")
	cli.CompleteFlag(cmd, "state", "dead", "delayed", "claimed")
	defineError(cmd, &lastError)
	return cmd
}

func kickClaimed(cmd *cobra.Command, a *cli.App, args []string) error {
	if len(args) == 1 || cmd.Flags().Changed("error") || cmd.Flags().Changed("limit") {
		return cli.UsageErrorf("--state claimed requires JOB, and cannot be combined with --error or --limit")
	}
	ids, err := parseJobs(args[1:])
	if err != nil {
		return err
	}
	return runBulk(cmd.Context(), a, args[0], "kicked", "ready", func(ctx context.Context, b *bulk) error {
		kicked, skipped, err := b.queue.KickClaimedJobs(ctx, ids, b.timeout)
		return b.listed(kicked, skipped, "not found, or not claimed", err)
	})
}

func (b *bulk) kick(ctx context.Context, states []conclave.JobState, limit int) error {
	for _, state := range states {
		left := max(limit-int(b.done), 0)
		if limit > 0 && left == 0 {
			break
		}
		kicked, err := b.queue.KickByState(ctx, state, left, b.timeout)
		if b.done += kicked; err != nil {
			return err
		}
	}
	return nil
}

func newQueueCancelCommand(a *cli.App) *cobra.Command {
	var (
		reason, lastError, dedup string
		names                    []string
	)
	cmd := &cobra.Command{
		Use:   "cancel QUEUE [JOB...]",
		Short: "Remove jobs by ID or by state",
		Long: `Remove the listed jobs, in any state, or all jobs in --state. A worker that is processing
one of them has its command terminated. If some listed jobs do not exist, the others are
still removed, and the exit code is 1. --dedup does not find a done job.`,
		Example: `  conclave queue cancel emails 17 18 --reason "bad address"
  conclave queue cancel emails --dedup report-17
  conclave queue cancel emails --state delayed`,
		Args:              takesJobs,
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("dedup") {
				return cancelByDedup(cmd, a, args, dedup, reason)
			}
			ids, states, err := selectJobs(cmd, args[1:], names, removalOrder)
			if err != nil {
				return err
			}
			if len(ids) == 0 && len(states) == 0 && !cmd.Flags().Changed("error") {
				return cli.UsageErrorf("%s: JOB is missing: list jobs or set --state; %s", cli.CommandName(cmd), cli.HelpHint(cmd))
			}
			return runBulk(cmd.Context(), a, args[0], "canceled", "canceled", func(ctx context.Context, b *bulk) error {
				switch {
				case cmd.Flags().Changed("error"):
					b.done, err = b.queue.CancelByError(ctx, lastError, reason, b.timeout)
					return b.finish(err)
				case len(ids) == 1:
					return b.one(ctx, ids[0], func(ctx context.Context, id conclave.JobID) error { return b.queue.Cancel(ctx, id, reason) })
				case len(ids) > 1:
					canceled, skipped, err := b.queue.CancelJobs(ctx, ids, reason, b.timeout)
					return b.listed(canceled, skipped, "not found", err)
				}
				return b.finish(b.remove(ctx, states, reason))
			})
		},
	}
	defineRemoval(cmd, &names, &reason)
	defineError(cmd, &lastError)
	defineDedup(cmd, &dedup)
	return cmd
}

func cancelByDedup(cmd *cobra.Command, a *cli.App, args []string, dedup, reason string) error {
	if _, err := selectJob(cmd, args[1:], dedup); err != nil {
		return err
	}
	return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
		id, err := c.Queue(args[0]).CancelByDedup(ctx, dedup, reason)
		if err != nil {
			return err
		}
		return printOutcome(a, args[0], id, "canceled")
	})
}

func defineError(cmd *cobra.Command, lastError *string) {
	cmd.Flags().StringVar(lastError, "error", "", "select the dead-lettered jobs whose last attempt failed with exactly this text, or with this pattern of the console")
}

func newQueuePurgeCommand(a *cli.App) *cobra.Command {
	var (
		reason, lane string
		names        []string
	)
	cmd := &cobra.Command{
		Use:   "purge QUEUE",
		Short: "Remove all unclaimed jobs, or all jobs in a state",
		Long: `Remove all unclaimed jobs, including dead-lettered and done ones, or all jobs in --state.
Workers finish their current jobs unless --state is claimed or all. Jobs that are enqueued during the purge are kept.

Jobs are removed in batches of 1000, and --timeout applies to each batch.`,
		Example: `  conclave queue purge emails
  conclave queue purge emails --state dead,done`,
		Args:              cli.Args("QUEUE"),
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, states, err := selectJobs(cmd, nil, names, removalOrder)
			if err = cmp.Or(err, checkLane(cmd, lane, "state")); err != nil {
				return err
			}
			return runBulk(cmd.Context(), a, args[0], "removed", "removed", func(ctx context.Context, b *bulk) (err error) {
				if len(states) > 0 {
					return b.finish(b.remove(ctx, states, reason))
				}
				if lane != "" {
					b.done, err = b.queue.PurgeLane(ctx, lane, reason, b.timeout)
				} else {
					b.done, err = b.queue.Purge(ctx, reason, b.timeout)
				}
				return b.finish(err)
			})
		},
	}
	defineRemoval(cmd, &names, &reason)
	cmd.Flags().StringVar(&lane, "lane", "", "remove only the unclaimed jobs of this lane")
	return cmd
}

// removalOrder has all states. Blocked jobs come first, because removing others would unblock them.
var removalOrder = []conclave.JobState{
	conclave.JobBlocked, conclave.JobDelayed, conclave.JobReady, conclave.JobClaimed, conclave.JobDead, conclave.JobDone,
}

func defineRemoval(cmd *cobra.Command, states *[]string, reason *string) {
	cmd.Flags().StringSliceVar(states, "state", nil, "ready, delayed, claimed, dead, done, blocked, a list of them, or all")
	cli.CompleteFlag(cmd, "state", "ready", "delayed", "claimed", "dead", "done", "blocked", "all")
	cmd.Flags().StringVar(reason, "reason", "", "reason to show to workers and write to the audit log")
}

func (b *bulk) remove(ctx context.Context, states []conclave.JobState, reason string) error {
	for _, state := range states {
		removed, err := b.queue.CancelByState(ctx, state, reason, b.timeout)
		if b.done += removed; err != nil {
			return err
		}
	}
	return nil
}

func newQueueDeleteCommand(a *cli.App) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "delete QUEUE",
		Short: "Delete a queue and all its jobs",
		Long: `Delete a queue and all its jobs. A worker that is processing one of them has its command
terminated.

Stop producers, schedules and waiting workers first, because they recreate the queue. Job
IDs are never reused. Jobs are removed in batches of 1000, and --timeout applies to each
batch.`,
		Example:           "  conclave queue delete emails",
		Args:              cli.Args("QUEUE"),
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runBulk(cmd.Context(), a, args[0], "removed", "removed", func(ctx context.Context, b *bulk) error {
				result, err := b.queue.Delete(ctx, reason, b.timeout)
				if b.done = result.Removed; err != nil {
					return b.finish(err)
				}
				if result.NewJobs > 0 || result.WaitingWorkers > 0 {
					a.Incomplete("the queue was recreated, with %s and %s; stop its producers and workers, and delete it again",
						output.Count(result.NewJobs, "new job"), output.Count(result.WaitingWorkers, "waiting worker"))
				}
				data := map[string]any{"queue": args[0], "removed": b.done, "new_jobs": result.NewJobs, "waiting_workers": result.WaitingWorkers}
				return a.PrintOne(data, fmt.Sprintf("queue %s deleted with %s", args[0], output.Count(b.done, "job")),
					[]string{"QUEUE", "REMOVED"}, args[0], fmt.Sprint(b.done))
			})
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason to show to workers and write to the audit log")
	return cmd
}
