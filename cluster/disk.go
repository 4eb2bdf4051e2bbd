package cluster

import (
	"context"
	"maps"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/raft/logfile"
)

// DiskSpace returns the space on this node's disk as of the last check.
func (c *Cluster) DiskSpace() DiskSpace {
	return c.disk.Usage()
}

// DiskReserves returns how many bytes others must leave free on the disks of all nodes, by an opaque ID.
// A node that has stopped counts with its last report, because it needs the space to start.
func (c *Cluster) DiskReserves() map[string]int64 {
	all := make(map[string]int64)
	maps.Copy(all, c.disk.Reserves())
	for _, r := range c.peers.Reports() {
		for id, bytes := range r.Status.GetDiskReserves() {
			all[id] = max(all[id], bytes)
		}
	}
	return all
}

// StateBytes returns the size of this node's replicas: their tables, and the writes that are still
// in memory. The status, the metrics and the quota all use it.
func (c *Cluster) StateBytes() (bytes int64) {
	return c.disk.StateBytes()
}

// DeletedBytes estimates how much Defragment would free.
func (c *Cluster) DeletedBytes() (bytes int64) {
	return c.disk.DeletedBytes()
}

// KeyHistory returns the size of this node's keys and of their history, as of the last measurement.
func (c *Cluster) KeyHistory() KeyHistory {
	return c.disk.KeyHistory()
}

// Defragment frees the disk space of deleted records on this node; the log says how much it was.
// Meanwhile the node serves. Calls at the same time share one pass, which continues if ctx ends.
func (c *Cluster) Defragment(ctx context.Context) error {
	return c.disk.Defragment(ctx)
}

// Disarm defragments all nodes that have a NOSPACE alarm. When it returns, the alarms of those that
// are within their quota again have ended on all reachable nodes.
func (c *Cluster) Disarm(ctx context.Context) error {
	noSpace, _ := c.gate.Alarms()
	return c.disk.Disarm(ctx, noSpace)
}

// OnLogOperation sets the function that is called after each write or sync of a Raft log in this process.
// A later call replaces it. It must be quick.
func OnLogOperation(report func(operation string, took time.Duration)) {
	logfile.OnDone(report)
}
