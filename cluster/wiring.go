package cluster

import (
	"context"
	"net"
	"os"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/members/bootstrap"
	"github.com/conclavehq/conclave/cluster/internal/members/failover"
	"github.com/conclavehq/conclave/cluster/internal/members/fitness"
	"github.com/conclavehq/conclave/cluster/internal/members/leadership"
	"github.com/conclavehq/conclave/cluster/internal/members/membership"
	"github.com/conclavehq/conclave/cluster/internal/members/registration"
	"github.com/conclavehq/conclave/cluster/internal/members/upgrade"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/locator"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/peer/timekeeper"
	"github.com/conclavehq/conclave/cluster/internal/placement/governor"
	"github.com/conclavehq/conclave/cluster/internal/placement/reconciler"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	"github.com/conclavehq/conclave/cluster/internal/recover/backups"
	"github.com/conclavehq/conclave/cluster/internal/recover/recovery"
	"github.com/conclavehq/conclave/cluster/internal/recover/repair"
	"github.com/conclavehq/conclave/cluster/internal/serve/admission"
	"github.com/conclavehq/conclave/cluster/internal/serve/diskspace"
	"github.com/conclavehq/conclave/cluster/internal/serve/quota"
	"github.com/conclavehq/conclave/cluster/internal/serve/reader"
	"github.com/conclavehq/conclave/cluster/internal/serve/router"
	"github.com/conclavehq/conclave/cluster/internal/serve/system"
	"github.com/conclavehq/conclave/statemachine/journal"
)

// This file derives the options of each component from Config, and connects the components. All
// calls from a lower component to a higher one are set up here.

// detourVariable makes a node use its data replicas as if they were on another node, so that any
// test also covers a node without replicas.
const detourVariable = "CONCLAVE_TEST_REMOTE"

// assemble creates the components of a node that has an identity. It opens only the journal, and starts nothing.
func (c *Cluster) assemble(tolerate bool) {
	cfg, stopping := &c.cfg, c.life.stopping
	c.time = timekeeper.New(cfg.Log)
	c.journal = journal.Open(journal.Options{
		Dir: cfg.dir().Journal(), Cluster: c.id.ClusterID, Retention: cfg.JournalRetention, Now: c.Now, Log: cfg.Log,
		LowOnDisk: func() bool { return c.disk.Last().LowOnDisk },
		Namespace: func(id uint32) string { return c.catalog.NamespaceByID(id).GetName() },
		Leads: func(shard uint64) bool {
			local, hosted := c.replicas.Replica(shard)
			return hosted && local.Leads()
		},
	})
	c.replicas = replica.NewHost(replica.Options{
		Dir: cfg.dir(), Identity: c.id, PeerURL: cfg.AdvertisePeerURL, NewMachine: cfg.NewMachine, Journal: c.journal,
		Tick: cfg.Tick, HeartbeatTicks: cfg.HeartbeatTicks, ElectionTicks: cfg.ElectionTicks,
		SnapshotEntries: cfg.SnapshotEntries, CompactionOverhead: cfg.CompactionOverhead, SnapshotBytes: cfg.SnapshotBytes,
		MaxQueuedOps: cfg.MaxQueuedOps, MaxQueuedBytes: cfg.MaxQueuedBytes, Memory: cfg.RaftMemory, LogBudget: cfg.logBudget(),
		Tolerate: tolerate, Fatal: c.fatal,
		Progress:       func(shard uint64) map[string]uint64 { return c.peers.Progress(shard) },
		Aside:          func(node string) bool { return !api.Active(c.peers.Reports().Of(node).Status) },
		SpaceToCatchUp: func(shard uint64) map[string]int64 { return c.peers.SpaceToCatchUp(shard) },
		AtLimit:        func(shard uint64, namespace uint32) bool { return c.gate.JobsAtLimit(shard, namespace) },
		ResultsAtLimit: func(shard uint64, namespace uint32) bool { return c.gate.ResultsAtLimit(shard, namespace) },
		Mux:            c.port.Mux(), Now: c.Now, Time: c.time, Format: func() uint32 { return c.catalog.Format() }, Stopping: stopping, Log: cfg.Log,
	})
	c.catalog = cfg.newCatalog(c.id, c.replicas)
	c.client = peers.NewClient(cfg.network(), c.catalog, cfg.ClusterToken)
	c.peers = peers.NewPool(c.life.running, c.client, c.replicas)
	c.locator = locator.New(locator.Options{
		Replicas: c.replicas, Catalog: c.catalog, Peers: c.peers, ElectionTimeout: cfg.electionTimeout(),
		Detour: os.Getenv(detourVariable) != "", EtcdNamespace: cfg.EtcdNamespace, Stopping: stopping, Log: cfg.Log,
	})
	c.reader = reader.New(stopping, c.life.running, c.replicas, c.catalog, c.locator, cfg.Log)
	c.reader.JournalRetention = cfg.JournalRetention
	c.disk = diskspace.New(cfg.diskspace(stopping), c.replicas, c.catalog, c.peers)
	c.quota = quota.New(c.replicas, c.catalog)
	c.leadership = leadership.New(c.replicas, c.catalog, c.peers, c.locator)
	c.fitness = fitness.New(fitness.Options{
		Replicas: c.replicas, Catalog: c.catalog, Peers: c.peers, Leadership: c.leadership, Disk: c.disk.Last, Log: cfg.Log,
		MissingForSnapshot: c.disk.MissingForSnapshot,
	})
	c.gate = admission.New(admission.Options{
		Name: cfg.Name, MemoryLimit: cfg.StateMemory, MemoryUsed: c.replicas.StateMemory, MostMemory: c.MostMemory,
		Disk: c.fitness.Disk, DiskIn: c.fitness.DiskIn,
		Reports: c.peers.Reports, Tenant: c.quota.Tenant, Hosts: c.catalog.Hosts, Format: c.catalog.Format, Log: cfg.Log,
		Learner: func(node string) bool { return catalog.IsLearner(c.catalog.Node(node)) },
	})
	c.router = router.New(stopping, c.replicas, c.catalog, c.locator, c.reader, c.gate)
	c.router.KeepHistory = cfg.KeepHistory
	electionTimeout := cfg.electionTimeout()
	c.failover = failover.New(failover.Options{
		Replicas: c.replicas, Catalog: c.catalog, Peers: c.peers, Connected: c.port.Mux().Connected,
		ElectionTimeout: electionTimeout, Log: cfg.Log,
	})
	c.members = membership.New(membership.Options{
		Replicas: c.replicas, Catalog: c.catalog, Peers: c.peers, Locator: c.locator, Reader: c.reader, Router: c.router, Leadership: c.leadership,
		ElectionTimeout: electionTimeout, Stopping: stopping, Log: cfg.Log,
	})
	c.registrar = registration.New(registration.Options{
		Dir: cfg.dir(), ClientURLs: cfg.ClientURLs, Version: cfg.Version, Zone: cfg.Zone, FinalizeAfter: cfg.FinalizeAfter,
		Replicas: c.replicas, Catalog: c.catalog, Client: c.client, Peers: c.peers, Locator: c.locator, Reader: c.reader, Router: c.router,
		Fatal: c.fatal, Log: cfg.Log,
	})
	c.upgrade = upgrade.New(c.catalog, c.router, c.members, c.registrar, cfg.Log)
	c.tables = system.New(stopping, c.registrar.Ready(), c.replicas, c.catalog, c.router, c.reader)
	c.backups = backups.New(backups.Options{
		Replicas: c.replicas, Catalog: c.catalog, Disk: c.disk, Locator: c.locator, Reader: c.reader, Router: c.router, Tables: c.tables,
		Peers: c.peers, Status: c.report, Binds: c.gate.Binds,
		Create: c.CreateNamespace, Recovery: cfg.recovery(), Version: cfg.Version, Log: cfg.Log,
	})
	c.reconciler = reconciler.New(reconciler.Options{
		Replicas: c.replicas, Catalog: c.catalog, Peers: c.peers, Router: c.router, Leadership: c.leadership, Members: c.members,
		MayCopy: func(ctx context.Context, shard uint64) bool { return c.repairer.MayCopy(ctx, shard) },
		Fatal:   c.fatal, Log: cfg.Log,
	})
	c.governor = governor.New(governor.Options{
		Replicas: c.replicas, Catalog: c.catalog, Peers: c.peers, Locator: c.locator, Reader: c.reader, Router: c.router, Leadership: c.leadership,
		Status: c.report, Stopping: stopping, Log: cfg.Log,
	})
	c.repairer = repair.New(repair.Options{
		Local: c.repairs(c.client), Replicas: c.replicas, Catalog: c.catalog, Peers: c.peers, Router: c.router, Leadership: c.leadership,
		Members: c.members, ScrubInterval: cfg.ScrubInterval, Ready: c.registrar.Ready(), Fatal: c.fatal,
	})

	c.peers.Watch(c.time.WatchPeer)
	c.peers.Watch(c.registrar.WatchPeer)
	c.guard.Follow(c.catalog)
}

func (c *Cluster) repairs(client *peers.Client) repair.Local {
	return repair.Local{
		Dir: c.cfg.dir(), Space: c.cfg.diskspace(c.life.stopping), NewMachine: c.cfg.NewMachine, CopyRate: c.cfg.SnapshotBytesPerSecond,
		Client: client, Log: c.cfg.Log,
	}
}

// transportConfig has the components decide which Raft connections and snapshots are accepted.
func (c *Cluster) transportConfig(self transport.Hello, registry *transport.Registry) transport.Config {
	return transport.Config{
		Self: self, Former: c.id.Former, Registry: registry,
		Admit:                  c.catalog.Admit,
		Vouch:                  c.catalog.VerifyNode,
		Dial:                   func(ctx context.Context, address string) (net.Conn, error) { return c.client.Connect(ctx, address) },
		OnFormer:               c.registrar.NoteFormer,
		OnRefused:              c.registrar.RejectedBy,
		OnDisconnected:         c.failover.Disconnected,
		AcceptSnapshot:         c.replicas.Runs,
		SnapshotFits:           c.admitSnapshot,
		SnapshotBytesPerSecond: c.cfg.SnapshotBytesPerSecond,
		Log:                    c.cfg.Log,
	}
}

// startupClient returns a client for the time before the node's identity is final.
func (c *Config) startupClient(id datadir.Identity) *peers.Client {
	return peers.NewClient(c.network(), c.newCatalog(id, nil), c.ClusterToken)
}

func (c *Config) newCatalog(id datadir.Identity, replicas *replica.Host) *catalog.Catalog {
	return catalog.New(catalog.Options{
		Identity: id, PeerURL: c.AdvertisePeerURL, Version: c.Version, Configured: c.configuredPeers(id),
		Secure: c.Secure, Replicas: replicas, Log: c.Log,
	})
}

func (c *Config) electionTimeout() time.Duration { return time.Duration(c.ElectionTicks) * c.Tick }

// logBudget returns what the default number of data shards retains: each has the entries since its
// second last compaction.
func (c *Config) logBudget() replica.LogBudget {
	return replica.LogBudget{Bytes: defaultDataShards * 2 * c.SnapshotBytes, ExemptReplicas: 1 + defaultDataShards}
}

func (c *Config) dir() datadir.Dir { return datadir.Dir(c.Dir) }

func (c *Config) network() peers.Network {
	if c.Dial == nil {
		return peers.Network{Dial: peers.DialTCP, Secure: c.Secure}
	}
	return peers.Network{Dial: c.Dial, Secure: c.Secure}
}

func (c *Config) diskspace(stopping context.Context) diskspace.Options {
	return diskspace.Options{
		Name: c.Name, Dir: c.dir(), WALDir: c.WALDir, MinFree: c.LeastDiskSpace, Stat: c.DiskSpace,
		Quota: c.Quota, HistoryBounded: c.HistoryBounded, RetentionIsSet: c.RetentionIsSet, Stopping: stopping, Log: c.Log,
	}
}

func (c *Config) bootstrap() *bootstrap.Options {
	return &bootstrap.Options{
		Dir: c.dir(), AdvertisePeerURL: c.AdvertisePeerURL, InitialCluster: c.InitialCluster,
		JoinExisting: c.JoinExisting, Log: c.Log,
	}
}

func (c *Config) recovery() *recovery.Options {
	return &recovery.Options{
		Name: c.Name, Dir: c.dir(), WALDir: c.WALDir, AdvertisePeerURL: c.AdvertisePeerURL,
		InitialCluster: c.InitialCluster, ClusterToken: c.ClusterToken, DataShards: c.DataShards,
		ForceNewCluster: c.ForceNewCluster, AcceptDataLoss: c.AcceptDataLoss, Tick: c.Tick, NewMachine: c.NewMachine,
		Stat: c.DiskSpace, Network: c.network(), Log: c.Log,
	}
}
