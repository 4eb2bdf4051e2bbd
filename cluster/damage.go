package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/recover/repair"
)

// DamageError is the fatal error of a node whose Raft log or system shard is damaged. Its next Start rebuilds them.
type DamageError = datadir.DamageError

// Damage is a quarantined or degraded replica, or a shard whose replicas differ.
type Damage struct {
	// Node is empty if no replica could be quarantined. Shard is 0 for all shards of the node.
	Node  string
	Shard uint64
	// Problem is a sentence with the cause, and the progress of the rebuild or the remedy.
	Problem string
}

// Affects reports whether the damage is in a shard.
func (d Damage) Affects(shard uint64) bool { return d.Shard == shard || d.Shard == datadir.AllShards }

// RepairStats has a node's counters of scrubs and rebuilds.
type RepairStats = repair.Stats

// RepairStats returns their current values.
func (c *Cluster) RepairStats() RepairStats { return c.repairer.Stats() }

func (c *Cluster) damage() (all []Damage) {
	for _, d := range c.repairer.Known() {
		all = append(all, Damage{d.GetNode(), d.GetShardId(), d.GetProblem()})
	}
	return all
}

// admitSnapshot reports whether a snapshot fits on the disk. If not, the damaged files yield to the leader's next attempt.
func (c *Cluster) admitSnapshot(shard uint64, from string) bool {
	fits, err := c.disk.AdmitSnapshot(c.life.running, shard, from, c.fitness.SnapshotReserve)
	if err == nil && !fits {
		c.repairer.FreeSpace()
	}
	return fits
}

// openOrRebuild opens this node's data. If that is too damaged, it waits until the other nodes have rebuilt it.
func (c *Cluster) openOrRebuild(ctx context.Context) error {
	startup := repair.Startup{Tolerated: len(c.cfg.knownPeers(c.id)) == 0}
	for {
		err := c.open(ctx, startup.Tolerated)
		damage, damaged := errors.AsType[*DamageError](err)
		if !damaged {
			return err
		}
		if !c.id.Complete {
			return c.id.Lost(damage.Reason)
		}
		c.disassemble(func() {})
		c.replicas = nil
		c.life.running, c.life.endWork = context.WithCancel(context.Background())
		if startup.Damage = damage; startup.Since.IsZero() {
			startup.Since = time.Now()
		}
		switch err := c.rebuild(ctx, startup); {
		case errors.Is(err, repair.ErrTolerate):
			startup.Tolerated = true
		case err != nil && !errors.Is(err, repair.ErrReadAgain):
			return err
		}
	}
}

func (c *Cluster) rebuild(ctx context.Context, startup repair.Startup) (err error) {
	cfg, members := &c.cfg, c.cfg.knownPeers(c.id)
	cfg.Rebuilding()
	client := cfg.clientFor(c.id, members)
	defer client.Close()
	startup.Local, startup.Identity, startup.Peers = c.repairs(client), c.id, members
	if c.id, err = startup.Rebuild(ctx); err != nil {
		return err
	}
	if err := c.guard.Await(ctx, c.id, false); err != nil {
		return err
	}
	return cfg.dir().AttachLog(cfg.WALDir, c.id, cfg.Log)
}

func (c *Config) knownPeers(id datadir.Identity) []api.Peer {
	return repair.KnownPeers(c.dir(), id, c.InitialCluster)
}

// clientFor returns a client that accepts exactly some peers.
func (c Config) clientFor(id datadir.Identity, accepted []api.Peer) *peers.Client {
	c.InitialCluster, id.Seeded = accepted, false
	return c.startupClient(id)
}

// configuredPeers returns InitialCluster. That was not written for a node that has replaced itself, which
// uses the members that it knew.
func (c *Config) configuredPeers(id datadir.Identity) []api.Peer {
	if recorded := c.dir().Peers(id.ClusterID); recorded != nil && id.Join && recorded.Incarnation != id.Incarnation {
		return append(c.knownPeers(id), api.Peer{Name: id.Name, URL: c.AdvertisePeerURL})
	}
	return c.InitialCluster
}

// NodeHash is one replica's hash.
type NodeHash struct {
	Node string
	// Hash is empty when Err is set.
	Hash string
	// Err is why the node returned no hash.
	Err error
}

// Hash has every replica of a shard hash its state at the same log index. All hashes
// must be equal. A node that does not respond before ctx is done has an error instead of
// a hash. Voters that are joining or leaving are omitted. A replica that differs from the majority is quarantined.
func (c *Cluster) Hash(ctx context.Context, shard uint64) (index uint64, hashes []NodeHash, err error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	compared, err := c.repairer.Compare(ctx, shard, false)
	for _, h := range compared.Hashes {
		hashes = append(hashes, NodeHash(h))
	}
	return compared.Index, hashes, err
}
