package auth

import (
	"context"

	"github.com/conclavehq/conclave/cluster"
)

// Upgrade returns the state of the upgrade to any user.
func (g *Guard) Upgrade(ctx context.Context) (cluster.Upgrade, error) {
	if _, err := g.Viewer(ctx); err != nil {
		return cluster.Upgrade{}, err
	}
	return g.cluster.Upgrades().State(ctx), nil
}

// FinalizeUpgrade activates the newest command format.
func (g *Guard) FinalizeUpgrade(ctx context.Context) (state cluster.Upgrade, err error) {
	err = g.administer(ctx, "finalize the upgrade", func(ctx context.Context) error {
		state, err = g.cluster.Upgrades().Finalize(ctx)
		return err
	})
	return state, err
}
