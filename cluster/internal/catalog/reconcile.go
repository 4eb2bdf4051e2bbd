package catalog

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// retryPause is how long Reconcile waits before it repeats unfinished work.
const retryPause = 500 * time.Millisecond

// Reconcile calls work while this node leads the system shard, and again after each change of the
// tables, until ctx is done. work returns false if it has to be called again.
func (c *Catalog) Reconcile(ctx context.Context, work func(context.Context) bool) {
	system := c.opts.Replicas.System()
	for {
		_, moved := system.Leadership()
		changed := c.Changed()
		if system.Leads() && !work(ctx) {
			if !pause.Unless(ctx, moved, retryPause) && ctx.Err() != nil {
				return
			}
			continue
		}
		select {
		case <-moved:
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
