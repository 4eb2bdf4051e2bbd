package queue

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/conclavehq/conclave/internal/api/jobmeta"
	conclave "github.com/conclavehq/conclave/sdk"
)

const tagPrefix = "copy-"

// tagOf identifies a job across a backup and restore.
func tagOf(job *conclave.JobInfo) string {
	return fmt.Sprintf("%s%d-%d", tagPrefix, job.ID, job.Enqueued.UnixMilli())
}

// marked returns a job with what identifies its copy. A deduplication ID takes as much memory as the job
// itself, so the modes that save memory use a header, if there is room for one.
func (c *copier) marked(job *conclave.JobInfo) *conclave.JobInfo {
	if job.DedupID != "" {
		return job
	}
	out, tag := *job, tagOf(job)
	headers := make(map[string]string)
	maps.Copy(headers, job.Headers)
	headers[movedHeader] = tag
	if (c.move || len(c.endpoints) > 0) && headersFit(headers) {
		out.Headers = headers
	} else {
		out.DedupID = tag
	}
	return &out
}

func headersFit(headers map[string]string) bool {
	headers, size := jobmeta.LimitedHeaders(headers), 0
	for name, value := range headers {
		size += len(name) + len(value)
	}
	return len(headers) <= maxHeaders && size <= maxHeaderBytes
}

// copyBatch copies jobs in one transaction, and then removes them from the source of a move.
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
			txn.Then(c.enqueue(job))
		}
	}
	result, err := txn.Commit(ctx)
	if err != nil {
		return err
	}
	var present []conclave.JobID
	results := result.Results
	for i, job := range jobs {
		met := conclave.OpResult{Duplicate: true}
		if job != nil {
			met, results = results[0], results[1:]
		}
		switch {
		case !met.Duplicate:
			c.copied++
		case job == nil || met.Key == job.Key || c.marks[markOf(cmp.Or(job.DedupID, tagOf(job)), job)]:
			c.skipped++
		default:
			c.conflicts = append(c.conflicts, job.ID)
			continue
		}
		present = append(present, batch[i].id)
	}
	if c.after = batch[len(batch)-1].id; c.move && len(present) > 0 {
		_, _, err = c.from.CancelJobs(ctx, present, "moved")
	}
	return err
}

// enqueue returns the operation that copies a job. Several jobs can have one deduplication ID, and each is copied,
// unless the target had an unfinished job with that ID and body.
func (c *copier) enqueue(job *conclave.JobInfo) conclave.Op {
	out, shared := *c.marked(job), c.dedupIDs[job.DedupID] && !c.marks[markOf(job.DedupID, job)]
	if job.DedupID != "" {
		c.dedupIDs[job.DedupID] = true
	}
	if !shared {
		return conclave.OpEnqueue(c.to.Name(), job.Body, copyOptions(&out)...)
	}
	if out.Headers[jobmeta.KeyHeader] == "" {
		out.Headers = jobmeta.WithKey(out.Headers, tagOf(job))
	}
	return conclave.OpEnqueue(c.to.Name(), job.Body, append(copyOptions(&out), conclave.WithDedupByKey())...)
}

// missing returns a job of the source, or nil if the target has its original or a copy.
func (c *copier) missing(ctx context.Context, id conclave.JobID) (*conclave.JobInfo, error) {
	job, err := c.from.Get(ctx, id)
	if err != nil || c.marks[markOf(tagOf(job), job)] {
		return nil, err
	}
	switch original, err := c.to.Get(ctx, id); {
	case errors.Is(err, conclave.ErrJobNotFound):
	case err != nil:
		return nil, err
	case original.Enqueued.Equal(job.Enqueued) && bytes.Equal(original.Body, job.Body):
		return nil, nil
	}
	return c.withKey(job), nil
}

// withKey puts a job's key back into its headers, so that a copy has it too. The key of a job from before 0.7.0 is
// its ID, which can be the key of another job unless the source is a backup.
func (c *copier) withKey(job *conclave.JobInfo) *conclave.JobInfo {
	if job.Key != job.ID.String() || c.restored {
		job.Headers = jobmeta.WithKey(job.Headers, job.Key)
	}
	return job
}

func copyOptions(job *conclave.JobInfo) []conclave.EnqueueOption {
	options := []conclave.EnqueueOption{
		conclave.WithPriority(job.Priority), conclave.WithGroup(job.Group), conclave.WithMaxAttempts(job.MaxAttempts), conclave.WithHeaders(job.Headers),
		conclave.WithLane(job.Lane), conclave.WithJobTimeout(job.Timeout),
		conclave.WithDedup(job.DedupID),
	}
	if job.AnyOrder {
		options = append(options, conclave.WithAnyOrder())
	}
	if job.MaxBackoff > 0 {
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
