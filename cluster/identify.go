package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/cluster/internal/members/bootstrap"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/recover/recovery"
)

// identify locks the data directory and returns this node's identity: the stored one or, in an
// empty directory, the one that follows from the configuration and the peers.
func (c *Cluster) identify(ctx context.Context) (id datadir.Identity, err error) {
	dir := c.cfg.dir()
	if c.unlock, err = dir.Lock(); err != nil {
		return id, err
	}
	if err := dir.Exchange(ctx, c.cfg.Log); err != nil {
		return id, err
	}
	if err := c.founder.Found(ctx); err != nil {
		return id, err
	}
	switch stored, err := dir.Identity(); {
	case err != nil:
		return id, err
	case stored == nil:
		return c.enroll(ctx)
	default:
		c.port.Resume()
		return c.resume(ctx, *stored)
	}
}

// enroll gives an empty data directory its identity.
func (c *Cluster) enroll(ctx context.Context) (datadir.Identity, error) {
	if c.cfg.ForceNewCluster {
		c.cfg.Log.Warn().Msg("--force-new-cluster has no effect, because the data directory is empty: remove it")
	}
	founder := c.cfg.recovery().NewIdentity()
	client := c.cfg.startupClient(founder)
	defer client.Close()
	id, err := bootstrap.FindRole(ctx, c.cfg.bootstrap(), founder, client)
	if err != nil {
		return id, err
	}
	if err := c.guard.Await(ctx, id, true); err != nil {
		return id, err
	}
	if err := c.cfg.dir().SaveIdentity(id); err != nil {
		return id, err
	}
	return id, c.cfg.dir().AttachLog(c.cfg.WALDir, id, c.cfg.Log)
}

// resume checks a stored identity against the configuration and the peers. It returns a new
// identity if --force-new-cluster applies.
func (c *Cluster) resume(ctx context.Context, stored datadir.Identity) (datadir.Identity, error) {
	if err := c.cfg.checkIdentity(stored); err != nil {
		return stored, err
	}
	if have := len(stored.DataShards); c.cfg.DataShards != have && c.cfg.DataShards != defaultDataShards && !stored.Placed {
		c.cfg.Log.Warn().Msgf("--data-shards %d has no effect, because the cluster was created with %d: "+
			"to add shards, run `conclave placement set` and `conclave shard add`", c.cfg.DataShards, have)
	}
	client := c.cfg.clientFor(stored, slices.Concat(c.cfg.knownPeers(stored), c.cfg.InitialCluster))
	defer client.Close()
	if err := bootstrap.CheckVersions(ctx, c.cfg.bootstrap(), stored, client); err != nil {
		return stored, err
	}
	if err := c.cfg.dir().AttachLog(c.cfg.WALDir, stored, c.cfg.Log); err != nil {
		return stored, err
	}
	id, err := recovery.Force(ctx, c.cfg.recovery(), stored, client)
	if err != nil {
		return id, err
	}
	if id.ClusterID == stored.ClusterID { // otherwise Force has just asked the peers, which are down
		configured := c.cfg.startupClient(id)
		defer configured.Close()
		if err := bootstrap.CheckPeers(ctx, c.cfg.bootstrap(), id, configured); err != nil {
			return id, err
		}
		if err := bootstrap.CheckSuccessor(ctx, c.cfg.bootstrap(), id, client, c.cfg.Rebuilding); err != nil {
			return id, err
		}
	}
	return id, c.guard.Await(ctx, id, false)
}

// checkIdentity returns an error if an identity is not that of the configured node. The other
// members and the token do not matter: they only apply to an empty directory.
func (c *Config) checkIdentity(id datadir.Identity) error {
	if id.Name != c.Name {
		return fmt.Errorf("the data directory %s belongs to node %q and not to %q: correct --name or --data-dir", c.Dir, id.Name, c.Name)
	}
	if id.Token != c.ClusterToken && c.TokenChanged != nil {
		return c.TokenChanged(id.Token)
	}
	return nil
}
