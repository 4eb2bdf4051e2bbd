package replica

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// fullPause is the time between two checks for full nodes.
	fullPause = 500 * time.Millisecond
	// fullStep is the precision with which they need the size of a log.
	fullStep = 256 << 10
)

// cutForFullNodes removes the log entries that another node's disk cannot hold, until ctx is done. Raft sends a snapshot only
// if the entries are gone, however small the state is. Followers remove them too, since any of them can become the leader.
func (h *Host) cutForFullNodes(ctx context.Context) {
	for next := fullPause; pause.For(ctx, next); {
		if next = fullPause; h.Alone() {
			next = exemptPause
			continue
		}
		for _, r := range h.All() {
			if r.mayCutLog() {
				r.cutForFullNodes(ctx)
			}
		}
	}
}

func (r *Replica) cutForFullNodes(ctx context.Context) {
	first, applied := r.FirstLogIndex(), r.appliedSize()
	r.keeper.measure(first, applied, fullStep) // always, because a node that is down can return with a full disk
	space := r.host.opts.SpaceToCatchUp(r.shard)
	if len(space) == 0 {
		return
	}
	r.includeInherited(ctx, fullStep)
	if to := r.keeper.forceSnapshot(first, applied, r.machine.SnapshotBytes(), r.host.opts.Progress(r.shard), space); to > 0 {
		logCut{replica: r, to: to}.apply(ctx) // a failure is retried
	}
}
