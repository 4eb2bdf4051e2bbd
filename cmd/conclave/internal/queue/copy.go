package queue

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const queueCopyHelp = `Copy the unfinished jobs of a queue from another namespace, such as a restored backup.
The source is not changed, and must have no workers. Its limits and its pause are not copied.

Jobs keep their order, settings and remaining delay, and get new IDs and all their attempts.
Dead-lettered jobs are copied only with --state dead or all, and then run again.

A job is skipped if the queue still has it, or has an unfinished copy of it. For that, a
copy without a deduplication ID gets one. Repeating the command therefore repeats only the
jobs that have finished meanwhile; --after avoids that.`

// copyStates are ordered so that a job whose timer ends during the listing moves to a later list.
var copyStates = []conclave.JobState{conclave.JobClaimed, conclave.JobBlocked, conclave.JobDelayed, conclave.JobReady, conclave.JobDead}

// The limits of one transaction of a copy. Only a single job can exceed copyBytes.
const (
	copyJobs  = 100
	copyBytes = 1 << 20
)

// copier copies the jobs of one queue.
type copier struct {
	app      *cli.App
	client   *conclave.Client
	from, to *conclave.Queue
	before   time.Time
	// after is the last job of the source that needs no copy any more.
	after           conclave.JobID
	copied, skipped int64
}

// listedJob is a job to copy, with the size of its body.
type listedJob struct {
	id   conclave.JobID
	size int
}

func newQueueCopyCommand(a *cli.App) *cobra.Command {
	var (
		source, before string
		names          []string
	)
	c := &copier{app: a}
	cmd := &cobra.Command{
		Use:               "copy QUEUE --from-namespace SOURCE",
		Short:             "Copy jobs from another namespace",
		Long:              queueCopyHelp,
		Example:           "  conclave queue copy emails -n billing --from-namespace billing-backup",
		Args:              cli.Args("QUEUE"),
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if name, _, _ := strings.Cut(source, "@"); name == "" || name == cmp.Or(a.NamespaceName(), "default") {
				return cli.UsageErrorf("set --from-namespace to the source, and --namespace to a different target")
			}
			_, states, err := selectJobs(cmd, nil, names, copyStates)
			if err == nil && cmd.Flags().Changed("before") {
				c.before, err = cli.ParsePastTime("--before", before, time.Now())
			}
			if err != nil {
				return err
			}
			return c.run(cmd.Context(), args[0], source, states)
		},
	}
	set := cmd.Flags()
	set.StringVar(&source, "from-namespace", "", "namespace to copy from")
	set.StringSliceVar(&names, "state", nil, "claimed, blocked, delayed, ready, dead or all (default: all but dead)")
	set.StringVar(&before, "before", "", "copy only jobs enqueued before this `TIME`, given as in conclave revert")
	set.Uint64Var((*uint64)(&c.after), "after", 0, "copy only jobs with a higher ID in the source, to continue an interrupted copy")
	cli.CompleteFlag(cmd, "state", "claimed", "blocked", "delayed", "ready", "dead", "all")
	return cmd
}

func (c *copier) run(ctx context.Context, queue, namespace string, states []conclave.JobState) (err error) {
	a := c.app
	if c.client, err = a.Dial(ctx); err != nil {
		return err
	}
	source, err := a.DialNamespace(ctx, namespace)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }()
	c.from, c.to = source.Queue(queue), c.client.Queue(queue)
	brief, cancel := a.WithTimeout(ctx)
	defer cancel()
	stats, err := c.from.Stats(brief)
	if err != nil {
		return err
	}
	if len(states) == 0 {
		if states = copyStates[:len(copyStates)-1]; stats.Dead > 0 {
			a.Notef("omitting %s; --state dead copies such jobs, which then run again", output.Count(stats.Dead, "dead-lettered job"))
		}
	}
	jobs, err := c.list(ctx, states)
	for err == nil && len(jobs) > 0 {
		n := 1
		for size := jobs[0].size; n < min(len(jobs), copyJobs) && size+jobs[n].size <= copyBytes; n++ {
			size += jobs[n].size
		}
		jobs, err = jobs[n:], c.copyBatch(ctx, jobs[:n])
	}
	if err != nil {
		if c.copied > 0 {
			a.Logf("stopped with at least %s copied; to continue, repeat the command with --after %d", output.Count(c.copied, "job"), c.after)
		}
		return err
	}
	return a.PrintOne(map[string]any{"queue": queue, "copied": c.copied, "skipped": c.skipped},
		fmt.Sprintf("%s copied, %d already present", output.Count(c.copied, "job"), c.skipped),
		[]string{"QUEUE", "COPIED", "SKIPPED"}, queue, fmt.Sprint(c.copied), fmt.Sprint(c.skipped))
}

// list returns the jobs to copy by ID, which is their order within a group.
func (c *copier) list(ctx context.Context, states []conclave.JobState) (jobs []listedJob, _ error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timeout := cmp.Or(c.app.Timeout(), math.MaxInt64) // for each page
	stalled := time.AfterFunc(timeout, func() { cancel(context.DeadlineExceeded) })
	defer stalled.Stop()
	for _, state := range states {
		for job, err := range c.from.Peek(ctx, state) {
			if err != nil {
				return nil, cmp.Or(context.Cause(ctx), err)
			}
			stalled.Reset(timeout)
			if job.ID > c.after && (c.before.IsZero() || job.Enqueued.Before(c.before)) {
				jobs = append(jobs, listedJob{job.ID, len(job.Body)})
			}
		}
	}
	slices.SortFunc(jobs, func(a, b listedJob) int { return cmp.Compare(a.id, b.id) })
	return slices.Compact(jobs), nil
}

// copyBatch copies jobs in one transaction.
func (c *copier) copyBatch(ctx context.Context, batch []listedJob) error {
	ctx, cancel := c.app.WithTimeout(ctx)
	defer cancel()
	jobs, errs := make([]*conclave.JobInfo, len(batch)), make([]error, len(batch))
	var reading sync.WaitGroup
	for i, job := range batch {
		reading.Go(func() { jobs[i], errs[i] = c.missing(ctx, job.id) })
	}
	reading.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	txn := c.client.Txn()
	for _, job := range jobs {
		if job != nil {
			txn.Then(conclave.OpEnqueue(c.to.Name(), job.Body, copyOptions(job)...))
		}
	}
	result, err := txn.Commit(ctx)
	if err != nil {
		return err
	}
	added := len(slices.DeleteFunc(result.Results, func(r conclave.OpResult) bool { return r.Duplicate }))
	c.copied, c.skipped, c.after = c.copied+int64(added), c.skipped+int64(len(batch)-added), batch[len(batch)-1].id
	return nil
}

// missing returns a job of the source, or nil if the target still has its original.
func (c *copier) missing(ctx context.Context, id conclave.JobID) (*conclave.JobInfo, error) {
	job, err := c.from.Get(ctx, id)
	if err != nil {
		return nil, err
	}
	switch original, err := c.to.Get(ctx, id); {
	case errors.Is(err, conclave.ErrJobNotFound):
	case err != nil:
		return nil, err
	case original.Enqueued.Equal(job.Enqueued) && bytes.Equal(original.Body, job.Body):
		return nil, nil
	}
	return job, nil
}

func copyOptions(job *conclave.JobInfo) []conclave.EnqueueOption {
	options := []conclave.EnqueueOption{
		conclave.WithPriority(job.Priority), conclave.WithGroup(job.Group), conclave.WithMaxAttempts(job.MaxAttempts), conclave.WithHeaders(job.Headers),
		conclave.WithLane(job.Lane), conclave.WithJobTimeout(job.Timeout),
		conclave.WithDedup(cmp.Or(job.DedupID, fmt.Sprintf("copy-%d-%d", job.ID, job.Enqueued.UnixMilli()))),
	}
	if job.AnyOrder {
		options = append(options, conclave.WithAnyOrder())
	}
	if job.Backoff > 0 {
		options = append(options, conclave.WithBackoff(job.Backoff, job.MaxBackoff))
	}
	if job.Retain > 0 {
		options = append(options, conclave.WithRetain(job.Retain))
	}
	if delay := max(job.DueIn, job.BlockedDelay); delay > 0 && job.State != conclave.JobClaimed {
		options = append(options, conclave.WithDelay(delay))
	}
	return options
}
