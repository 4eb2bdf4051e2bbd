package queue

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/cmd/conclave/internal/capacity"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// indexMemory is the memory of an index record without its names, and recordBytes the size on disk of a
	// job's records without theirs.
	indexMemory = 140
	recordBytes = 100
)

// cost is the estimated size of copies, and the memory that removing their originals frees.
type cost struct{ memory, disk, freed int64 }

// costs estimates the jobs of one queue. The first job of a lane or group pays for that.
type costs struct {
	queue         string
	lanes, groups map[string]bool
}

func newCosts(queue string) *costs {
	return &costs{queue: queue, lanes: make(map[string]bool), groups: make(map[string]bool)}
}

func (c *costs) of(original, job *conclave.JobInfo) (sum cost) {
	index := func(name string) int64 { return int64(indexMemory + len(c.queue) + len(name)) }
	dedup := func(job *conclave.JobInfo) int64 {
		if job.DedupID == "" {
			return 0
		}
		return index(job.DedupID)
	}
	var indexes int64
	if job.Group != "" {
		indexes = index(job.Group)
	}
	if job.Group == "" || !c.groups[job.Group] { // it can be ready
		c.groups[job.Group], indexes = true, indexes+index("")
		if job.Lane != "" && c.lanes[job.Lane] {
			indexes += index(job.Lane)
		} else if job.Lane != "" {
			c.lanes[job.Lane], indexes = true, indexes+3*index(job.Lane)
		}
	}
	sum.memory, sum.freed = indexes+dedup(job), dedup(original)
	if original.State != conclave.JobDead {
		sum.freed += indexes
	}
	sum.disk = int64(recordBytes + len(job.Body) + 2*(len(job.Group)+len(job.Lane)+len(job.DedupID)))
	for name, value := range job.Headers {
		sum.disk += int64(len(name) + len(value))
	}
	return sum
}

// checkFit returns an error unless the jobs fit the target's quota, and each node that stores the target.
func (c *copier) checkFit(ctx context.Context, jobs []listedJob) error {
	var total cost
	var moving int64 // the peak growth of a node that also stores the source of a move
	for batch := range slices.Chunk(jobs, copyJobs) {
		freed := total.freed
		for _, job := range batch {
			total = cost{total.memory + job.cost.memory, total.disk + job.cost.disk, total.freed + job.cost.freed}
		}
		moving = max(moving, total.memory-freed)
	}
	if total.memory+total.disk > copyBytes && !pause.For(ctx, capacity.MaxAge) { // so that the view includes a restore
		return ctx.Err()
	}
	ctx, cancel := c.app.WithTimeout(ctx)
	defer cancel()
	source, sourceErr := capacity.Of(ctx, c.source)
	target, err := capacity.Of(ctx, c.client)
	if err = cmp.Or(sourceErr, err); err != nil {
		return fmt.Errorf("cannot check that the jobs fit; try again, or set --skip-size-check: %w", err)
	}
	if source.UsedBytes > 0 { // which is compressed
		total.disk = min(total.disk, source.UsedBytes+recordBytes*int64(len(jobs)))
	}
	err = target.Fit(capacity.Need{What: "the jobs", Disk: total.disk, Memory: func(node string) (int64, string) {
		const remedy = "drain queues, or raise its --memory-limit"
		switch {
		case len(c.endpoints) > 0 || !source.On(node):
			return total.memory, remedy
		case c.move:
			return moving, remedy
		}
		return total.memory, "use --move, " + remedy
	}})
	if err != nil {
		return fmt.Errorf("nothing was copied: %w", err)
	}
	return nil
}
