package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

const queueHelp = `Enqueue, process and manage jobs.

A queue is created with its first job. A job is claimed by one worker at a time. If that
worker's session expires, the job becomes ready again. A job that has used all its
attempts is dead-lettered (state "dead").`

const queueExample = `  conclave queue put emails '{"to":"ada@example.com"}'
  conclave queue put emails --delay 1h --dedup report-17 < report.json
  conclave queue put emails hello --group ada --any-order --priority 5
  conclave queue take emails -- ./send-email        # run for each job, body on standard input
  conclave queue wait emails --dedup report-17      # print its result
  conclave queue stats emails
  conclave queue set emails --max-running 10 --job-timeout 5m
  conclave queue peek emails --state dead
  conclave queue kick emails 17                     # retry a dead-lettered job
  conclave queue purge emails --state dead`

// Commands returns the queue and schedule commands.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newQueueCommand(a), newScheduleCommand(a)}
}

func newQueueCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("queue", "Enqueue, process and manage jobs", queueHelp,
		newQueuePutCommand(a), newQueueTakeCommand(a), newQueueAckCommand(a), newQueueNackCommand(a), newQueueProgressCommand(a),
		queues.ListCommand(a, "List queues and count their jobs"),
		queues.ShowCommand(a, "stats QUEUE", "Count the jobs of a queue", getStats), newQueuePeekCommand(a), newQueueWaitCommand(a),
		newQueueKickCommand(a), newQueueBuryCommand(a), newQueueCancelCommand(a), newQueuePurgeCommand(a), newQueueDeleteCommand(a),
		newQueueSetCommand(a), newQueuePauseCommand(a), newQueueResumeCommand(a), newQueueLanesCommand(a), newQueueCopyCommand(a))
	group.Example = queueExample
	return group
}

type enqueueFlags struct {
	priority, attempts                 int
	delay, backoff, maxBackoff, retain time.Duration
	timeout                            time.Duration
	group, lane, dedup                 string
	anyOrder                           bool
	traced                             bool // the job gets the trace context of this process
	headers                            []string
}

func newQueuePutCommand(a *cli.App) *cobra.Command {
	var (
		flags = enqueueFlags{traced: true}
		file  fileFlags
	)
	cmd := &cobra.Command{
		Use:     "put QUEUE [BODY]",
		Aliases: []string{"enqueue"},
		Short:   "Enqueue a job, or the jobs in a file",
		Long: `Enqueue a job and print its ID. Without BODY, the body is read from standard input.

Jobs with the same --group run one at a time, in FIFO order. Priorities do not apply
within a group, and a delayed or retried job blocks the jobs behind it. With --any-order,
jobs run by priority and then by age, and a delayed job blocks no other. If only some
jobs of a group have --any-order, the others keep their relative order.

--file enqueues one job per non-blank line, or per array element or top-level value of a
.json file. Each row of a table (.csv, .tsv) becomes a JSON object whose keys are the column
names. A regular file is validated completely before any job is enqueued. Jobs from a pipe
are enqueued as they arrive.

A W3C trace context in TRACEPARENT and TRACESTATE is added to the headers.`,
		Args:              cli.Args("QUEUE", "[BODY]"),
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			options, err := flags.options(cmd)
			if err != nil {
				return err
			}
			if err := file.read(cmd, len(args) > 1 || flags.dedup != ""); err != nil {
				return err
			}
			if file.path != "" {
				return putFile(cmd.Context(), a, args[0], file, options)
			}
			body := ""
			if len(args) > 1 {
				body = args[1]
			} else if body, err = a.ReadStdin(cmd.Context()); err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				data := map[string]any{"queue": args[0]}
				id, err := enqueue(ctx, a, c.Queue(args[0]), body, flags.dedup, options, data)
				if err != nil {
					done, err := retryAsStep(ctx, c, err, conclave.OpEnqueue(args[0], []byte(body), options...))
					if err != nil {
						return err
					}
					if id = done.Results[0].Job; done.Results[0].Duplicate {
						data["duplicate"], data["state"] = true, done.Results[0].State.String()
					}
				}
				data["job_id"] = id
				return a.PrintOne(data, id.String(),
					[]string{"QUEUE", "JOB"}, args[0], id.String())
			})
		},
	}
	cmd.Flags().DurationVar(&flags.delay, "delay", 0, "delay before the job becomes ready")
	cmd.Flags().StringVar(&flags.dedup, "dedup", "", "deduplication ID; if an unfinished job has it, print that job's ID instead")
	file.define(cmd)
	flags.define(cmd)
	return cmd
}

// define adds the job flags that queue put and schedule create share.
func (f *enqueueFlags) define(cmd *cobra.Command) {
	set := cmd.Flags()
	set.IntVar(&f.priority, "priority", 0, "higher priorities are claimed first; -1000 to 1000")
	set.StringVar(&f.group, "group", "", "group whose jobs run one at a time, in FIFO order")
	set.BoolVar(&f.anyOrder, "any-order", false, "run the jobs of --group by priority, and do not let a delayed job block others")
	set.StringVar(&f.lane, "lane", "", "lane, such as a tenant; lanes share the workers fairly")
	set.DurationVar(&f.timeout, "job-timeout", 0, "time limit of each attempt (default: the queue's, or none)")
	set.IntVar(&f.attempts, "max-attempts", 0, "dead-letter the job after this many failures (default 10)")
	set.DurationVar(&f.backoff, "backoff", time.Second, "delay after the first failure; doubles with each failure")
	set.DurationVar(&f.maxBackoff, "max-backoff", time.Minute, "maximum delay after a failure")
	set.DurationVar(&f.retain, "retain", 0, "how long to keep the finished job")
	set.StringArrayVar(&f.headers, "header", nil, "job header as NAME=VALUE; can be repeated")
}

// enqueue adds a job. If another one has its deduplication ID, data gets the state of that job, and
// a dead one is reported: it would block all later jobs with that ID.
func enqueue(ctx context.Context, a *cli.App, q *conclave.Queue, body, dedup string, options []conclave.EnqueueOption, data map[string]any) (conclave.JobID, error) {
	if dedup == "" {
		return q.Enqueue(ctx, []byte(body), options...)
	}
	id, existing, err := q.EnqueueUnique(ctx, dedup, []byte(body), options...)
	if id != 0 && errors.Is(err, conclave.ErrPermissionDenied) { // a duplicate, whose state requires read
		data["duplicate"] = true
		return id, nil
	}
	if err != nil || existing == nil {
		return id, err
	}
	data["duplicate"], data["state"] = true, existing.State.String()
	return id, nil
}

func (f *enqueueFlags) options(cmd *cobra.Command) ([]conclave.EnqueueOption, error) {
	if err := cmp.Or(cli.CheckNotNegative(cmd, "delay", "backoff", "max-backoff", "retain"), checkJobTimeout(f.timeout), cli.CheckPriority(f.priority)); err != nil {
		return nil, err
	}
	if cmd.Flags().Changed("max-attempts") && f.attempts < 1 {
		return nil, cli.UsageErrorf("--max-attempts %d: must be 1 or more", f.attempts)
	}
	options := []conclave.EnqueueOption{
		conclave.WithPriority(f.priority), conclave.WithGroup(f.group), conclave.WithDedup(f.dedup),
		conclave.WithMaxAttempts(f.attempts), conclave.WithLane(f.lane), conclave.WithJobTimeout(f.timeout),
	}
	if f.anyOrder {
		if f.group == "" {
			return nil, cli.UsageErrorf("--any-order needs --group")
		}
		options = append(options, conclave.WithAnyOrder())
	}
	if f.delay > 0 {
		options = append(options, conclave.WithDelay(f.delay))
	}
	if f.retain > 0 {
		options = append(options, conclave.WithRetain(f.retain))
	}
	if cmd.Flags().Changed("max-backoff") {
		options = append(options, conclave.WithBackoff(f.backoff, cmp.Or(f.maxBackoff, f.backoff)))
	} else if cmd.Flags().Changed("backoff") {
		options = append(options, conclave.WithBackoff(f.backoff, max(f.backoff, f.maxBackoff)))
	}
	headers, err := cli.ParsePairs("--header", f.headers)
	if err == nil && f.traced {
		addTraceHeaders(headers)
	}
	if len(headers) > 0 {
		options = append(options, conclave.WithHeaders(headers))
	}
	return options, err
}

// claimArgs reads QUEUE JOB RECEIPT.
func claimArgs(args []string) (id conclave.JobID, receipt conclave.Token, err error) {
	job, err := cli.ParseNumber("JOB", args[1])
	if err != nil {
		return 0, 0, err
	}
	token, err := cli.ParseNumber("RECEIPT", args[2])
	return conclave.JobID(job), conclave.Token(token), err
}

func newQueueAckCommand(a *cli.App) *cobra.Command {
	var result string
	cmd := &cobra.Command{
		Use:               "ack QUEUE JOB RECEIPT",
		Short:             "Acknowledge a claimed job",
		Args:              cli.Args("QUEUE", "JOB", "RECEIPT"),
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, receipt, err := claimArgs(args)
			if err != nil {
				return err
			}
			var options []conclave.AckOption
			if cmd.Flags().Changed("result") {
				options = append(options, conclave.WithResult([]byte(result)))
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				if err := c.Queue(args[0]).Ack(ctx, id, receipt, options...); err != nil {
					return explainFinished(ctx, c.Queue(args[0]), id, err)
				}
				return printOutcome(a, args[0], id, "acked")
			})
		},
	}
	cmd.Flags().StringVar(&result, "result", "", "result to keep with the finished job, except at a disk limit or size quota")
	return cmd
}

func newQueueNackCommand(a *cli.App) *cobra.Command {
	var (
		delay         time.Duration
		reason, stack anyText
		notFailed     bool
	)
	cmd := &cobra.Command{
		Use:               "nack QUEUE JOB RECEIPT",
		Short:             "Return a claimed job for a retry",
		Args:              cli.Args("QUEUE", "JOB", "RECEIPT"),
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, receipt, err := claimArgs(args)
			if err != nil {
				return err
			}
			options := []conclave.NackOption{conclave.WithReason(string(reason)), conclave.WithStack(string(stack))}
			if cmd.Flags().Changed("delay") {
				options = append(options, conclave.RetryIn(delay))
			}
			if notFailed {
				options = append(options, conclave.NotFailed())
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				dead, err := c.Queue(args[0]).Nack(ctx, id, receipt, options...)
				if err != nil {
					return explainFinished(ctx, c.Queue(args[0]), id, err)
				}
				if dead {
					return printOutcome(a, args[0], id, "dead")
				}
				return printOutcome(a, args[0], id, "nacked")
			})
		},
	}
	cmd.Flags().DurationVar(&delay, "delay", 0, "delay before the retry (default: the job's backoff)")
	cmd.Flags().Var(&reason, "reason", "reason to record in the job's history; truncated to 1024 bytes")
	cmd.Flags().Var(&stack, "stack", "stack trace to keep with the job; truncated to 8 KiB")
	cmd.Flags().BoolVar(&notFailed, "not-failed", false, "do not count the attempt")
	return cmd
}

// anyText is a flag that replaces invalid UTF-8 instead of rejecting it, for a command's own output.
type anyText string

func (t *anyText) String() string { return string(*t) }

func (t *anyText) Type() string { return "string" }

func (t *anyText) Set(text string) error {
	*t = anyText(strings.ToValidUTF8(text, "\uFFFD"))
	return nil
}

// explainFinished gives a clearer error for an ack or nack that was rejected because the job is
// done.
func explainFinished(ctx context.Context, q *conclave.Queue, id conclave.JobID, refused error) error {
	if errors.Is(refused, conclave.ErrJobNotFound) {
		return cli.Exit(cli.ExitFailed, fmt.Sprintf("job %d is already done, or was never in queue %q", id, q.Name()))
	}
	if !errors.Is(refused, conclave.ErrStaleReceipt) {
		return refused
	}
	if job, err := q.Get(ctx, id); err == nil && job.State == conclave.JobDone {
		return cli.Exit(cli.ExitFailed, fmt.Sprintf("job %d of queue %q is already done", id, q.Name()))
	}
	return refused
}

// printOutcome prints the outcome for a job.
func printOutcome(a *cli.App, queue string, id conclave.JobID, outcome string) error {
	return a.PrintOne(map[string]any{"queue": queue, "job_id": id, "outcome": outcome},
		fmt.Sprintf("job %d %s", id, outcome), []string{"QUEUE", "JOB", "OUTCOME"}, queue, id.String(), outcome)
}
