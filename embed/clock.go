package embed

import (
	"context"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/cluster"
)

// Clock is the time of a cluster in a test that cannot wait. All nodes of the cluster
// run in this process and share one, also after a restart. The zero value shows the
// machine's time.
type Clock struct {
	cluster cluster.Clock
}

// Elapse makes d pass at once. It returns when everything that is due then has
// happened: leases have ended, delayed jobs are ready, and schedules have made their
// jobs, one for each time. Without a majority of the nodes, it waits for one until ctx
// is done. A lease lives on only if it is renewed between two calls.
func (c *Clock) Elapse(ctx context.Context, d time.Duration) error {
	if err := c.cluster.Elapse(ctx, d); err != nil {
		return fmt.Errorf("embed: cannot advance the clock: %w", err)
	}
	return nil
}

func (c *Clock) inner() *cluster.Clock {
	if c == nil {
		return nil
	}
	return &c.cluster
}
