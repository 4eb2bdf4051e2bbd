package queue

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/format/restored"
	conclave "github.com/conclavehq/conclave/sdk"
)

const queueCopyHelp = `Copy the unfinished jobs of a queue from another namespace, such as a restored backup.
The source must have no workers. Its limits and its pause are not copied. With --move, each
job is then removed from the source, so that the jobs are never in memory twice.

Nothing is copied unless the jobs' estimated size fits the nodes' memory and disks, and the
size quota of the target if your role can see its size.

Jobs keep their key, order, settings and remaining delay, and get new IDs and all their attempts.
Dead-lettered jobs are copied only with --state dead or all, and then run again.

A job is skipped if the queue still has it, or has an unfinished job with its deduplication ID and its
key or body. A copy without a deduplication ID gets one. Repeating the command therefore repeats only the
jobs that have finished meanwhile; --after avoids that. With --move or --from-endpoints, a copy
gets the header "moved-from" instead; do not run two such commands at once.`

// copyStates are ordered so that a job whose timer ends during the listing moves to a later list.
var copyStates = []conclave.JobState{conclave.JobClaimed, conclave.JobBlocked, conclave.JobDelayed, conclave.JobReady, conclave.JobDead}

// The limits of one transaction of a copy. Only a single job can exceed copyBytes.
const (
	copyJobs  = 100
	copyBytes = 1 << 20
)

// movedHeader has the tag of a moved job's original.
const movedHeader = "moved-from"

// The server's limits for the headers and the group of a job.
const (
	maxGroupBytes  = 256
	maxHeaders     = 64
	maxHeaderBytes = 4 << 10
)

// copier copies the jobs of one queue.
type copier struct {
	app            *cli.App
	client, source *conclave.Client
	// endpoints is set if the source is in another cluster.
	endpoints       []string
	move, unchecked bool
	// restored is set if the source may come from a backup.
	restored bool
	// marks has the deduplication IDs and the values of movedHeader in the target.
	marks map[mark]bool
	// dedupIDs has the deduplication IDs of the target's unfinished jobs, including the copies.
	dedupIDs map[string]bool
	from, to *conclave.Queue
	before   time.Time
	// after is the last job of the source that needs no copy any more.
	after           conclave.JobID
	copied, skipped int64
	// oversized has the jobs that cannot be enqueued again.
	oversized []conclave.JobID
	// conflicts has the jobs whose deduplication ID another job of the target took during the copy.
	conflicts []conclave.JobID
}

// mark is a tag or a deduplication ID, with a job's body. Different jobs can have the same tag or ID.
type mark struct {
	id   string
	body [sha256.Size]byte
}

func markOf(id string, job *conclave.JobInfo) mark { return mark{id, sha256.Sum256(job.Body)} }

// listedJob is a job to copy, with the size of its body.
type listedJob struct {
	id   conclave.JobID
	size int
	cost cost
}

func newQueueCopyCommand(a *cli.App) *cobra.Command {
	var (
		source, before string
		names          []string
	)
	c := &copier{app: a, marks: make(map[mark]bool), dedupIDs: make(map[string]bool)}
	cmd := &cobra.Command{
		Use:               "copy QUEUE --from-namespace SOURCE",
		Short:             "Copy jobs from another namespace",
		Long:              queueCopyHelp,
		Example:           "  conclave queue copy emails -n billing --from-namespace billing-backup --move",
		Args:              cli.Args("QUEUE"),
		ValidArgsFunction: a.Complete(queues.Names),
		RunE: func(cmd *cobra.Command, args []string) error {
			if name, _, _ := strings.Cut(source, "@"); name == "" || len(c.endpoints) == 0 && name == cmp.Or(a.NamespaceName(), "default") {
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
	set.StringSliceVar(&c.endpoints, "from-endpoints", nil, "`URLs` of a temporary node that has the source; no credentials are sent to it")
	set.BoolVar(&c.move, "move", false, "remove each job from the source once the target has it")
	set.BoolVar(&c.unchecked, "skip-size-check", false, "copy even if the estimated size does not fit")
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
	if err = c.dialSource(ctx, namespace); err != nil {
		return err
	}
	defer func() { _ = c.source.Close() }()
	c.from, c.to = c.source.Queue(queue), c.client.Queue(queue)
	brief, cancel := a.WithTimeout(ctx)
	defer cancel()
	stats, err := c.from.Stats(brief)
	if err != nil {
		return err
	}
	source, err := c.source.Txn().Commit(brief)
	if err != nil {
		return err
	}
	c.restored = len(c.endpoints) > 0 || restored.Floor(int64(source.Revision)) != 0
	if c.move { // no job has this ID, so this only checks the permission
		if _, _, err := c.from.CancelJobs(brief, []conclave.JobID{math.MaxInt64}, ""); err != nil {
			return err
		}
	}
	if len(states) == 0 {
		if states = copyStates[:len(copyStates)-1]; stats.Dead > 0 {
			a.Notef("omitting %s; --state dead copies such jobs, which then run again", output.Count(stats.Dead, "dead-lettered job"))
		}
	}
	jobs, err := c.list(ctx, states)
	if err == nil && !c.unchecked {
		err = c.checkFit(ctx, jobs)
	}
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
	return c.report(queue)
}

func (c *copier) report(queue string) error {
	err := c.app.PrintOne(map[string]any{"queue": queue, "copied": c.copied, "skipped": c.skipped},
		fmt.Sprintf("%s copied, %d already present", output.Count(c.copied, "job"), c.skipped),
		[]string{"QUEUE", "COPIED", "SKIPPED"}, queue, fmt.Sprint(c.copied), fmt.Sprint(c.skipped))
	if n := len(c.conflicts); err == nil && n > 0 {
		c.app.Logf("omitted %s, because a new job in the target has taken the same deduplication ID; repeat the command: %v", output.Count(int64(n), "job"), c.conflicts[:min(n, 100)])
		err = cli.Exit(cli.ExitFailed, "")
	}
	if n := int64(len(c.oversized)); err == nil && n > 0 {
		return cli.Exit(cli.ExitFailed, fmt.Sprintf("omitted %s, starting with job %d, whose headers or group are too large to enqueue; add such jobs with `conclave queue put`",
			output.Count(n, "job"), slices.Min(c.oversized)))
	}
	return err
}

func (c *copier) dialSource(ctx context.Context, namespace string) (err error) {
	if len(c.endpoints) == 0 {
		c.source, err = c.app.DialNamespace(ctx, namespace)
		return err
	}
	if c.move { // the endpoints could be the target's own, whose jobs would all be removed
		return cli.UsageErrorf("--move cannot be combined with --from-endpoints")
	}
	if c.source, err = conclave.Dial(ctx, c.endpoints, conclave.WithNamespace(namespace), conclave.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
		return cli.UsageErrorf("--from-endpoints: %w", err)
	}
	return nil
}

// list returns the jobs to copy by ID, which is their order within a group.
func (c *copier) list(ctx context.Context, states []conclave.JobState) (jobs []listedJob, _ error) {
	originals := make(map[mark]bool)
	err := c.peek(ctx, c.to, copyStates, func(job *conclave.JobInfo) {
		originals[markOf(tagOf(job), job)], c.marks[markOf(job.Headers[movedHeader], job)] = true, true
		if job.DedupID != "" && (job.State != conclave.JobDead || strings.HasPrefix(job.DedupID, tagPrefix)) {
			c.marks[markOf(job.DedupID, job)], c.dedupIDs[job.DedupID] = true, true
		}
	})
	if err != nil && !errors.Is(err, conclave.ErrQueueNotFound) {
		return nil, err
	}
	costs := newCosts(c.to.Name())
	err = c.peek(ctx, c.from, states, func(job *conclave.JobInfo) {
		if job.ID <= c.after || !c.before.IsZero() && !job.Enqueued.Before(c.before) {
			return
		}
		if len(job.Group) > maxGroupBytes || !headersFit(job.Headers) { // a schedule adds to both
			c.oversized = append(c.oversized, job.ID)
			return
		}
		listed, tag := listedJob{id: job.ID, size: len(job.Body)}, tagOf(job)
		if !originals[markOf(tag, job)] && !c.marks[markOf(cmp.Or(job.DedupID, tag), job)] {
			listed.cost = costs.of(job, c.marked(job))
		}
		jobs = append(jobs, listed)
	})
	slices.SortStableFunc(jobs, func(a, b listedJob) int { return cmp.Compare(a.id, b.id) })
	return slices.CompactFunc(jobs, func(a, b listedJob) bool { return a.id == b.id }), err
}

// peek visits the jobs of a queue in some states. The timeout applies to each page.
func (c *copier) peek(ctx context.Context, q *conclave.Queue, states []conclave.JobState, visit func(*conclave.JobInfo)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timeout := cmp.Or(c.app.Timeout(), math.MaxInt64)
	stalled := time.AfterFunc(timeout, func() { cancel(context.DeadlineExceeded) })
	defer stalled.Stop()
	for _, state := range states {
		for job, err := range q.Peek(ctx, state) {
			if err != nil {
				return cmp.Or(context.Cause(ctx), err)
			}
			stalled.Reset(timeout)
			visit(c.withKey(job))
		}
	}
	return nil
}
