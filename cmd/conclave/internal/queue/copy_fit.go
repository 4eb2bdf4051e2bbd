package queue

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// indexMemory is the memory of an index record without its names, and recordBytes the size on disk of a
	// job's records without theirs.
	indexMemory = 140
	recordBytes = 100
	// usablePercent of what is available may be taken by a copy. The rest is for other clients.
	usablePercent = 90
	// viewAge is how old the members' figures in a ClusterView may be.
	viewAge = time.Second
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
	if total.memory+total.disk > copyBytes && !pause.For(ctx, viewAge) { // so that the view includes a restore
		return ctx.Err()
	}
	ctx, cancel := c.app.WithTimeout(ctx)
	defer cancel()
	source, err := locate(ctx, c.source)
	if err != nil {
		return err
	}
	target, err := locate(ctx, c.client)
	if err != nil {
		return err
	}
	view, err := c.client.ClusterView(ctx)
	if err != nil {
		return uncheckable(err)
	}
	if source.UsedBytes > 0 { // which is compressed
		total.disk = min(total.disk, source.UsedBytes+recordBytes*int64(len(jobs)))
	}
	if left := max(0, target.MaxBytes-target.UsedBytes); target.MaxBytes > 0 && exceeds(total.disk, &left) {
		return noFit(total.disk, left, "of the size quota of namespace "+target.Name, "raise it with --max-size")
	}
	for _, m := range view.Members {
		memory, remedy := total.memory, "drain queues, or raise its --memory-limit"
		if both := len(c.endpoints) == 0 && source.on(m.Name); both && c.move {
			memory = moving
		} else if both {
			remedy = "use --move, " + remedy
		}
		switch {
		case !target.on(m.Name):
		case exceeds(memory, m.AvailableMemory):
			return noFit(memory, *m.AvailableMemory, "of memory on node "+m.Name, remedy)
		case exceeds(total.disk, m.AvailableDisk):
			return noFit(total.disk, *m.AvailableDisk, "of disk space on node "+m.Name, "free space, or raise its --quota-backend-bytes")
		}
	}
	return nil
}

func exceeds(need int64, available *int64) bool {
	return available != nil && need > *available/100*usablePercent
}

func noFit(need, available int64, of, remedy string) error {
	return fmt.Errorf("nothing was copied: the jobs need about %s %s, and may use %d%% of the %s that are left; %s",
		output.FormatSize(need), of, usablePercent, output.FormatSize(available), remedy)
}

func uncheckable(err error) error {
	return fmt.Errorf("cannot check that the jobs fit; try again, or set --skip-size-check: %w", err)
}

// location is a namespace and its replicas. Without any, it may be on every node.
type location struct {
	conclave.NamespaceInfo
	replicas []conclave.PlacedReplica
}

func (l location) on(node string) bool {
	return len(l.replicas) == 0 || slices.ContainsFunc(l.replicas, func(r conclave.PlacedReplica) bool { return r.Node == node })
}

// locate returns the location of a client's namespace.
func locate(ctx context.Context, client *conclave.Client) (l location, _ error) {
	namespaces, err := client.NamespacesWithUsage(ctx)
	if err != nil {
		return l, uncheckable(err)
	}
	placement, err := client.Placement(ctx)
	if err != nil {
		return l, uncheckable(err)
	}
	name, _, _ := strings.Cut(client.Namespace(), "@")
	for _, ns := range namespaces {
		if ns.Name == name {
			l.NamespaceInfo = ns
		}
	}
	for _, shard := range placement.Shards {
		if shard.Shard == l.Shard {
			l.replicas = shard.Replicas
		}
	}
	return l, nil
}
