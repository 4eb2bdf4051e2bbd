package queue

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	conclave "github.com/conclavehq/conclave/sdk"
)

const queueTakeHelp = `Claim jobs, waiting if none is ready.

With a command, this runs it for one job at a time, until interrupted. The command
receives the body on standard input, and
  CONCLAVE_QUEUE     the name of the queue
  CONCLAVE_JOB_ID    the ID of the job
  CONCLAVE_JOB_KEY   a key for idempotency, which also survives a restore
  CONCLAVE_RECEIPT   the fencing token of the claim
  CONCLAVE_ATTEMPT   the number of this attempt, starting at 1
  CONCLAVE_LANE      the job's lane, which may be empty
  CONCLAVE_HEADERS   all headers, as a JSON object
  CONCLAVE_HEADER_*  each header, in upper case and with _ for characters other than
                     ASCII letters and digits: due-ms becomes CONCLAVE_HEADER_DUE_MS;
                     omitted if two headers get the same name
  TRACEPARENT        the job's W3C trace context, if it has one, with TRACESTATE

When all processes of the command have ended, its exit code 0 acks the job. Any other code
nacks it, and it is retried after its backoff.
The claim is extended while the command runs. If the claim is lost or the job reaches its
--job-timeout, the command is terminated as by "conclave lock". With --once, the exit code is
the command's, or 4 if the claim was lost. A command may finish its job with the receipt,
as its last step.

Stop signals are forwarded to the command. Unless it then exits with 0 and its other
processes end within 1s, the job becomes ready immediately and the attempt is not counted.
The attempt is also not counted if the command cannot be started (exit code 127) or fails
while the output is closed or full (exit code 1); the worker then exits.

A rejected ack or nack is reported immediately. Unless the command or an administrator
has finished that job, a worker that stops because of --count or --wait exits with 1.

Without a command, this prints the job's ID and receipt on one line, then the body, and
exits. A file or pipe gets the body without a trailing newline, unless --count is above 1.
The job stays claimed for --claim-for (the visibility timeout), which only "conclave queue
progress" extends, and at most for its --job-timeout. Before the claim expires, run
"conclave queue ack QUEUE JOB RECEIPT" or "conclave queue nack QUEUE JOB RECEIPT".
The exit code is 7 if no job can be claimed within --wait.`

const queueTakeExample = `  conclave queue take emails -- ./send-email
  conclave queue take emails --wait 0 -- ./send-email     # until no job can be claimed
  conclave queue take emails --once --wait 10s -- ./send-email
  conclave queue take emails --claim-for 5m               # claim one job, and ack it later`

type takeFlags struct {
	session  runner.SessionFlags
	wait     runner.WaitFlags
	claimFor time.Duration
	count    int
	once     bool
}

func newQueueTakeCommand(a *cli.App) *cobra.Command {
	var flags takeFlags
	cmd := &cobra.Command{
		Use:               "take QUEUE [-- COMMAND...]",
		Short:             "Claim jobs, optionally running a command for each",
		Long:              queueTakeHelp,
		Example:           queueTakeExample,
		Args:              cli.ArgsWithCommand("QUEUE"),
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			own, command := cli.SplitCommand(cmd, args)
			if err := flags.read(cmd); err != nil {
				return err
			}
			if command != nil && !cmd.Flags().Changed("busy-exit-code") {
				flags.wait.SetBusyExitCode(cli.ExitOK) // an empty queue is a worker's normal exit
			}
			// A closed pipe must be an error, not a fatal signal for a process that has claimed
			// jobs.
			broken := make(chan os.Signal, 1)
			signal.Notify(broken, syscall.SIGPIPE)
			defer signal.Stop(broken)
			if command == nil {
				return takeManually(cmd.Context(), a, own[0], flags)
			}
			if err := runner.CheckCommand(command); err != nil {
				// Every job would fail with it.
				return err
			}
			return runWorker(cmd.Context(), a, own[0], flags, command)
		},
	}
	flags.session.Define(cmd)
	flags.wait.Define(cmd)
	busy := cmd.Flags().Lookup("busy-exit-code")
	busy.Usage, busy.DefValue = "exit code if --wait times out before the first job (default: 0 with a command, otherwise 7)", "0"
	cmd.Flags().DurationVar(&flags.claimFor, "claim-for", 30*time.Second, "visibility timeout: how long a job stays claimed unless extended")
	cmd.Flags().IntVar(&flags.count, "count", 0, "exit after this many jobs (default: no limit; 1 without a command)")
	cmd.Flags().BoolVar(&flags.once, "once", false, "exit after one job")
	return cmd
}

func (f *takeFlags) read(cmd *cobra.Command) error {
	if f.once {
		f.count = 1
	}
	if f.count < 0 {
		return cli.UsageErrorf("--count %d: must be 0 or more", f.count)
	}
	return cmp.Or(cli.CheckTTL("--claim-for", f.claimFor), f.wait.Parse(cmd))
}

// claim claims up to n jobs. Finding none within --wait is not an error.
func (f *takeFlags) claim(ctx context.Context, w *conclave.Worker, n int) ([]*conclave.Job, error) {
	if f.wait.IsSet() && f.wait.Timeout() == 0 {
		return w.TryClaim(ctx, n)
	}
	var options []conclave.ClaimOption
	if f.wait.IsSet() {
		options = append(options, conclave.WithWait(f.wait.Timeout()))
	}
	jobs, err := w.Claim(ctx, n, options...)
	if errors.Is(err, conclave.ErrWaitTimeout) {
		return nil, nil
	}
	return jobs, err
}

// takeManually prints jobs and leaves them claimed, for the commands ack and nack.
func takeManually(ctx context.Context, a *cli.App, queue string, flags takeFlags) error {
	flags.session.SetTTL(min(max(flags.session.TTL(), flags.claimFor), cli.MaxTTL))
	s, err := flags.session.Open(ctx, a)
	if err != nil {
		return err
	}
	worker := s.Worker(queue, conclave.WithClaimFor(flags.claimFor))
	jobs, err := flags.claim(ctx, worker, max(flags.count, 1))
	if err != nil || len(jobs) == 0 {
		runner.CloseSession(ctx, a, s)
		if err == nil {
			err = noJob(ctx, a, &worker.Queue, flags.wait.BusyExitCode())
		}
		return err
	}
	if err := printClaims(a, queue, jobs, flags.count <= 1); err != nil {
		defer runner.CloseSession(ctx, a, s)
		if err := returnJobs(ctx, jobs, "the worker could not print the job"); err != nil {
			a.Logf("%s", output.OneLine(cli.Message(err)))
		}
		return err
	}
	s.Detach()
	// The session must outlast the claims, and its last renewal may be a third of its TTL old.
	err = a.Call(context.WithoutCancel(ctx), func(ctx context.Context, c *conclave.Client) error {
		_, err := c.RenewLease(ctx, s.ID())
		return err
	})
	if err != nil {
		a.Logf("%s; the claim may expire before --claim-for", output.OneLine(cli.Message(err)))
	}
	return nil
}

// printClaims prints jobs in one write, so that a reader may exit after the first line.
func printClaims(a *cli.App, queue string, jobs []*conclave.Job, single bool) error {
	views, rows := []jobJSON{}, [][]string{}
	var plain bytes.Buffer
	for _, job := range jobs {
		views = append(views, claimView(queue, job))
		rows = append(rows, []string{job.ID.String(), job.Receipt.String(), fmt.Sprint(job.Attempt), string(job.Body)})
		fmt.Fprintf(&plain, "%d %d\n", job.ID, job.Receipt)
		a.PrintValue(&plain, job.Body, single)
	}
	written := 0
	err := a.Print(output.Result{Data: views, Header: []string{"JOB", "RECEIPT", "ATTEMPT", "BODY"}, Rows: rows, Plain: func(w io.Writer) {
		written, _ = w.Write(plain.Bytes()) // print returns the error
	}})
	if single && written > 0 && errors.Is(err, syscall.EPIPE) {
		return nil // the reader has the receipt, and did not want all of a large body
	}
	return err
}

func noJob(ctx context.Context, a *cli.App, queue *conclave.Queue, code int) error {
	return cli.Exit(code, cmp.Or(heldBack(ctx, a, queue), fmt.Sprintf("queue %q has no ready job", queue.Name())))
}

// heldBack describes the pause or limit that keeps ready jobs from being claimed. It returns "" if it finds none.
func heldBack(ctx context.Context, a *cli.App, queue *conclave.Queue) string {
	ctx, cancel := a.WithTimeout(ctx)
	defer cancel()
	s, err := queue.Stats(ctx)
	if err != nil || s.HeldBy == "" {
		return ""
	}
	return fmt.Sprintf("queue %q has %s, held back by its %s", queue.Name(), output.Count(s.Ready, "ready job"), s.HeldBy)
}
