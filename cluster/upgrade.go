package cluster

import (
	"context"

	"github.com/conclavehq/conclave/cluster/internal/upgrade"
)

// Upgrade is the state of a rolling upgrade.
type Upgrade = upgrade.State

// Upgrade returns the state of the upgrade as this node sees it. It needs no quorum.
func (c *Cluster) Upgrade(ctx context.Context) (Upgrade, error) { return c.upgrade.State(ctx), nil }

// FinalizeUpgrade activates the newest command format. Nodes cannot be rolled back afterwards.
func (c *Cluster) FinalizeUpgrade(ctx context.Context) (Upgrade, error) {
	return c.upgrade.Finalize(ctx)
}
