package cluster

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/timekeeper"
)

// ClockTolerance is how far a node's clock may be from the cluster time before it is reported.
const ClockTolerance = timekeeper.Tolerance

// Now returns the time by which schedules fire: the cluster time, on which a quorum of the nodes' clocks
// agrees, plus what Config.Clock has skipped.
func (c *Cluster) Now() time.Time { return c.time.Now().Add(c.cfg.Clock.skipped()) }

// TimeRange returns the earliest and the latest cluster time that any node may have now. They are equal
// unless that time has just jumped.
func (c *Cluster) TimeRange() (earliest, latest time.Time) { return c.time.Range() }

// ClockOffset returns how far this node's clock is ahead of the cluster time.
func (c *Cluster) ClockOffset() time.Duration { return c.time.Offset(c.id.Name) }

func (c *Cluster) keepTime(ctx context.Context) { c.time.Run(ctx, c.catalog, c.peers) }
