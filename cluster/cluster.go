package cluster

import (
	"cmp"
	"context"
	"errors"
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
	"github.com/conclavehq/conclave/cluster/internal/peerport"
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

// Cluster is this node as a member of its cluster. It is safe for concurrent use.
type Cluster struct {
	cfg  Config
	life lifecycle
	// id is set during Start. Its field Complete is as it was then.
	id datadir.Identity
	// unlock releases the data directory.
	unlock func()

	// These exist before the node has an identity.
	guard   *bootstrap.Guard
	founder *recovery.Founder
	port    *peerport.Server

	// These are created together, by assemble.
	replicas   *replica.Host
	catalog    *catalog.Catalog
	client     *peers.Client
	peers      *peers.Pool
	time       *timekeeper.Keeper
	locator    *locator.Locator
	reader     *reader.Reader
	disk       *diskspace.Monitor
	gate       *admission.Gate
	quota      *quota.Monitor
	journal    *journal.Journal
	router     *router.Router
	leadership *leadership.Transfers
	failover   *failover.Monitor
	fitness    *fitness.Monitor

	started   time.Time
	members   *membership.Controller
	registrar *registration.Registrar
	upgrade   *upgrade.Finalizer
	tables    *system.Tables
	backups   *backups.Backups

	reconciler *reconciler.Reconciler
	governor   *governor.Governor
	repairer   *repair.Repairer
}

// Start creates or opens this node's data and joins its cluster. It returns when the
// node's replicas are running; Ready is closed when the node is part of the cluster. If
// Start fails, it closes everything that it opened. ctx applies only to Start itself.
func Start(ctx context.Context, cfg Config) (*Cluster, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		cfg.closeListeners()
		return nil, err
	}
	replica.SetEngineLog(cfg.Log)
	c := &Cluster{cfg: cfg}
	c.life.begin()
	if err := c.start(ctx); err != nil {
		c.close()
		if _, damaged := errors.AsType[*DamageError](err); damaged { // as with --force-new-cluster: another start would not help
			err = errors.New(err.Error())
		}
		return nil, err
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context) (err error) {
	if err := c.listen(); err != nil {
		return err
	}
	if c.id, err = c.identify(ctx); err != nil {
		return err
	}
	if err := c.openOrRebuild(ctx); err != nil {
		return err
	}
	if c.cfg.CheckAuthenticated != nil && c.Floor(api.SystemShard) > 0 {
		if err := c.cfg.CheckAuthenticated(); err != nil {
			return err
		}
	}
	c.backups.LoadConfirmed()
	c.started = time.Now()
	c.time.Continue(c.replicas.LastLogged())
	c.port.Serve(peerport.Node{
		Replicas: c.replicas, Catalog: c.catalog, Disk: c.disk, Router: c.router, Leadership: c.leadership,
		Failover: c.failover, Registrar: c.registrar, Repairs: c.repairer, Status: c.report,
		Remote: &reader.Server{
			Replicas: c.replicas, ElectionTimeout: c.cfg.electionTimeout(), Stopping: c.life.stopping,
			Format: c.catalog.Format, Rescue: c.backups.RescueReplica, Stale: c.Stale, Condition: c.Condition,
		},
	})
	if err := c.guard.Err(); err != nil {
		return err
	}
	c.cfg.Log.Info().Str("name", c.id.Name).Str("cluster", api.FormatID(c.id.ClusterID)).Uint64("replica", c.id.ReplicaID).
		Str("peer_url", c.cfg.AdvertisePeerURL).Msg("node started")
	c.cfg.Clock.join(c.replicas)
	c.life.run(c.keepTime, c.locator.Run, c.reader.Run, c.reconciler.Run, c.governor.Run, c.quota.Run, c.upgrade.Run, c.repairer.Run, c.journal.Run)
	c.life.run(c.replicas.Run, c.catalog.Run, c.registrar.Run, c.tables.Run, c.members.Run, c.disk.Run, c.gate.Run, c.failover.Run, c.fitness.Run)
	return nil
}

// open creates the components, starts the replicas and loads the tables. For tolerate, see replica.Options.
func (c *Cluster) open(ctx context.Context, tolerate bool) error {
	if err := c.checkDir(); err != nil {
		return err
	}
	c.assemble(tolerate)
	if err := c.startRaft(ctx); err != nil {
		return err
	}
	if err := c.catalog.Load(ctx); err != nil {
		if c.replicas.System().Closed() {
			return c.registrar.RemovalError(ctx)
		}
		return cmp.Or(c.replicas.SystemDamage(), err)
	}
	return c.repairer.Check()
}

// listen opens the peer port.
func (c *Cluster) listen() (err error) {
	cfg := &c.cfg
	if len(cfg.PeerListeners) == 0 {
		return errors.New("the peer port needs an address to listen on")
	}
	if cfg.AdvertisePeerURL == "" { // a cluster of one
		cfg.AdvertisePeerURL = "http://" + cfg.PeerListeners[0].Addr().String()
	}
	c.guard = bootstrap.NewGuard(bootstrap.GuardOptions{
		Dir: cfg.dir(), Secure: cfg.Secure, Delay: cfg.FoundingDelay, RejectCalls: c.life.rejectCalls, Fatal: c.fatal,
	})
	c.founder = recovery.NewFounder(cfg.recovery())
	c.port, err = peerport.Listen(peerport.Options{
		Listeners: cfg.PeerListeners, MaxConnections: cfg.PeerConnections, Secure: cfg.Secure, Plain: cfg.PlainPeers,
		Guard: c.guard, Founder: c.founder, Log: cfg.Log,
	})
	return err
}

// checkDir checks that the data directory and its disk are usable.
func (c *Cluster) checkDir() error {
	if err := c.cfg.diskspace(c.life.stopping).Check(); err != nil {
		return err
	}
	if c.id.Complete {
		if err := c.cfg.dir().CheckLog(c.id); err != nil {
			return err
		}
	}
	return c.cfg.dir().AdoptHostname()
}

// startRaft opens the Raft log and this node's replicas.
func (c *Cluster) startRaft(ctx context.Context) error {
	registry := transport.NewRegistry()
	c.catalog.Publish(registry, c.peers)
	if c.id.Join {
		c.registrar.LearnNodes(ctx)
	}
	if err := c.replicas.DeleteLeftovers(); err != nil {
		return err
	}
	self, err := c.registrar.BeginStart()
	if err != nil {
		return err
	}
	factory, err := transport.NewFactory(c.port.Mux(), c.transportConfig(self, registry))
	if err != nil {
		return err
	}
	if err := c.replicas.Open(ctx, factory, registry); err != nil || c.id.Complete {
		return err
	}
	complete := c.id
	complete.Complete = true
	return c.cfg.dir().SaveIdentity(complete)
}

// fatal reports why this node must stop. Only the first call has an effect.
func (c *Cluster) fatal(err error) {
	c.life.fatalOnce.Do(func() {
		c.cfg.Log.Error().Msg(err.Error())
		c.cfg.Fatal(err)
	})
}
