package queue

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

type endJSON struct {
	Queue   string              `json:"queue"`
	ID      conclave.JobID      `json:"job_id,omitempty"`
	Outcome conclave.JobOutcome `json:"outcome"`
	Result  output.Text         `json:"result,omitempty"`
	Error   string              `json:"error,omitempty"`
	Loss    conclave.ResultLoss `json:"result_loss,omitempty"`
}

// outcomePending is printed when --wait is over.
const outcomePending conclave.JobOutcome = "pending"

func newQueueWaitCommand(a *cli.App) *cobra.Command {
	var (
		dedup               string
		expect, checkResult bool
		limit               time.Duration
	)
	cmd := &cobra.Command{
		Use:   "wait QUEUE [JOB]",
		Short: "Wait for a job to end, and print its result",
		Long: `Wait until a job has ended, also across failovers. If it is done, print its result. If it is
dead, canceled or unknown, report that with the last error and exit with code 1. With -w json, the
field "outcome" tells these apart. The exit code is also 1 if the result has expired, which the
field "result_loss" shows, and 7 if the job is still pending after --wait.`,
		Example: `  conclave queue wait emails 17
  conclave queue wait reports --dedup report-17 --wait 5m`,
		Args:              cli.Args("QUEUE", "[JOB]"),
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := selectJob(cmd, args[1:], dedup)
			if err = cmp.Or(err, cli.CheckNotNegative(cmd, "wait")); err != nil {
				return err
			}
			if expect && dedup == "" {
				return cli.UsageErrorf("--expect requires --dedup")
			}
			client, err := a.Dial(cmd.Context())
			if err != nil {
				return err
			}
			var end *conclave.JobEnd
			if job := (awaitedJob{client.Queue(args[0]), id, dedup, expect}); cmd.Flags().Changed("wait") {
				end, err = job.waitAtMost(cmd.Context(), a, limit)
			} else {
				end, err = job.wait(cmd.Context())
			}
			if err != nil {
				return err
			}
			return printEnd(a, args[0], dedup, end, checkResult)
		},
	}
	defineDedup(cmd, &dedup)
	cmd.Flags().BoolVar(&expect, "expect", false, "with --dedup, also wait for the job to be enqueued")
	cmd.Flags().BoolVar(&checkResult, "check-result", true, "fail if the result has expired; false if only the outcome matters")
	cmd.Flags().DurationVar(&limit, "wait", 0, "maximum time to wait (default: no limit)")
	return cmd
}

// awaitedJob selects the job of a wait.
type awaitedJob struct {
	queue  *conclave.Queue
	id     conclave.JobID
	dedup  string
	expect bool
}

func (j awaitedJob) wait(ctx context.Context) (*conclave.JobEnd, error) {
	switch {
	case j.expect:
		return j.queue.WaitByDedup(ctx, j.dedup, conclave.ExpectJob())
	case j.dedup != "":
		return j.queue.WaitByDedup(ctx, j.dedup)
	}
	return j.queue.Wait(ctx, j.id)
}

// waitAtMost reads the job after the limit, because an unreachable cluster looks like a pending job.
func (j awaitedJob) waitAtMost(ctx context.Context, a *cli.App, limit time.Duration) (*conclave.JobEnd, error) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	end, err := j.wait(limited)
	if err == nil || !errors.Is(limited.Err(), context.DeadlineExceeded) {
		return end, err
	}
	ctx, cancel = a.WithTimeout(ctx)
	defer cancel()
	var job *conclave.JobInfo
	if j.dedup != "" {
		job, err = j.queue.GetByDedup(ctx, j.dedup)
	} else {
		job, err = j.queue.Get(ctx, j.id)
	}
	switch {
	case err == nil && job.State != conclave.JobDone && job.State != conclave.JobDead:
		return &conclave.JobEnd{ID: j.id, Outcome: outcomePending}, nil
	case err != nil && !errors.Is(err, conclave.ErrJobNotFound) && !errors.Is(err, conclave.ErrQueueNotFound):
		return nil, err
	}
	end, err = awaitedJob{queue: j.queue, id: j.id, dedup: j.dedup}.wait(ctx) // it returns at once
	if err == nil && j.expect && end.Outcome == conclave.OutcomeUnknown {
		end.Outcome = outcomePending
	}
	return end, err
}

func printEnd(a *cli.App, queue, dedup string, end *conclave.JobEnd, checkResult bool) error {
	job := end.ID.String()
	if end.ID == 0 {
		job = strconv.Quote(dedup)
	}
	result, lost := end.ReadResult()
	err := a.Print(output.Result{
		Data:   endJSON{queue, end.ID, end.Outcome, output.Text(result), end.Error, end.ResultLoss},
		Header: []string{"JOB", "OUTCOME", "RESULT", "ERROR"},
		Rows:   [][]string{{job, string(end.Outcome), excerpt(result), cmp.Or(end.Error, string(end.ResultLoss))}},
		Plain: func(w io.Writer) {
			if len(result) > 0 {
				fmt.Fprintf(w, "%s\n", bytes.TrimSuffix(result, []byte("\n")))
			}
		},
	})
	message := fmt.Sprintf("job %s of queue %q is %s", job, queue, end.Outcome)
	switch {
	case err != nil:
		return err
	case lost != nil:
		if message += ", but cannot " + lost.Error(); !checkResult {
			a.Warnf("%s", message)
			return nil
		}
	case end.Outcome == conclave.OutcomeDone:
		a.Notef("%s", message)
		return nil
	case end.Outcome == conclave.OutcomeUnknown:
		message += ": it was never enqueued, or the queue no longer has its outcome"
	case end.Outcome == outcomePending:
		return cli.Exit(cli.ExitNo, message+": no end was seen within --wait")
	case end.Error != "":
		message += ": " + output.OneLine(end.Error)
	}
	return cli.Exit(cli.ExitFailed, message)
}
