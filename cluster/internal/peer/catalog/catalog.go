package catalog

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/security/secure"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Options configures a Catalog.
type Options struct {
	Identity datadir.Identity
	// PeerURL is this node's advertised peer URL, and Version that of its binary.
	PeerURL, Version string
	// Configured lists the members in the node's configuration.
	Configured []api.Peer
	// Secure is the TLS configuration of the peer port, nil without TLS.
	Secure *secure.Port
	// Replicas is required by Load, Refresh and Run. Without it, the catalog only knows the
	// configured members, as a node does before it has an identity.
	Replicas *replica.Host
	Log      zerolog.Logger
}

// Catalog is this node's copy of the system shard's tables of nodes, namespaces and shards,
// reloaded whenever this replica applies a change. It may be behind the cluster.
type Catalog struct {
	opts Options
	// configured has the configured addresses, by name.
	configured map[string]string
	// loaded is set once Load has succeeded.
	loaded atomic.Bool
	// table is replaced while mu is held.
	table atomic.Pointer[Table]
	// loading is held by Refresh, and locked before mu, so that no load overwrites a later
	// one.
	loading sync.Mutex
	// events has the changes since the namespaces were last updated, unless complete is false. loading
	// protects both. The subscription ends with the replica.
	events   *feed.Subscription
	complete bool

	mu struct {
		sync.RWMutex
		// registry and observer are nil until Publish.
		registry *transport.Registry
		observer Observer
		nodes    map[string]*logv1.Node
		// removed has the records of nodes that were removed.
		removed map[string]*logv1.Node
		// hearsay reports whether nodes come from peers, because this node has no table
		// yet.
		hearsay    bool
		namespaces map[uint32]*logv1.Namespace
		// active has the namespaces that can be used, by name and by address.
		active map[string]*logv1.Namespace
		// deleting has those that are being deleted.
		deleting map[uint32]*logv1.Namespace
		// moved has the addresses that nodes reported themselves since their record was
		// written.
		moved map[string]string
		// started has the peer URL with which a node last started, if UpdateMember has changed
		// its record since. A wrong URL must not disconnect a running node.
		started map[string]string
		// heard has the nodes that peers reported and the table lacks; see Hear.
		heard map[string]*logv1.Node
		// changed is closed and replaced by every Load.
		changed chan struct{}
	}
}

// New returns a catalog that knows only the configured members.
func New(opts Options) *Catalog {
	c := &Catalog{opts: opts, configured: make(map[string]string)}
	for _, p := range opts.Configured {
		c.configured[p.Name] = p.URL
	}
	c.mu.moved, c.mu.started = make(map[string]string), make(map[string]string)
	c.mu.nodes, c.mu.heard = make(map[string]*logv1.Node), make(map[string]*logv1.Node)
	c.mu.changed = make(chan struct{})
	c.setTableLocked(nil)
	return c
}

// Identity returns this node's identity.
func (c *Catalog) Identity() datadir.Identity { return c.opts.Identity }

// Loaded reports whether the catalog shows the state of this node's replica.
func (c *Catalog) Loaded() bool { return c.loaded.Load() }

// Load reads the tables from this node's replica, and closes the channel of Changed.
func (c *Catalog) Load(ctx context.Context) error {
	if err := c.Refresh(ctx); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.loaded.Store(true)
	close(c.mu.changed)
	c.mu.changed = make(chan struct{})
	return nil
}

// Refresh is Load for a caller that itself runs after each change. It does not signal Changed; Run
// does, when it sees the same change.
func (c *Catalog) Refresh(ctx context.Context) error {
	c.loading.Lock()
	defer c.loading.Unlock()
	serves := c.opts.Replicas.System().Leader().Serves()
	system := c.opts.Replicas.System().State()
	var answers [2]*queryv1.Answer
	err := system.QueryAll(ctx, []*queryv1.Query{
		{Body: &queryv1.Query_ListNodes{ListNodes: &queryv1.ListNodes{Removed: true}}},
		{Body: &queryv1.Query_GetPlacement{GetPlacement: &queryv1.GetPlacement{}}},
	}, func(i int, answer *queryv1.Answer) { answers[i] = answer })
	if err != nil {
		return err
	}
	// Afterwards, so that a shard's row is never newer than the list of its namespaces.
	if err := c.updateNamespaces(ctx); err != nil {
		return err
	}
	nodes := answers[0]

	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.mu.nodes
	if len(nodes.GetListNodes().GetNodes()) > 0 || !c.opts.Identity.Join {
		c.mu.nodes, c.mu.hearsay = make(map[string]*logv1.Node), false
	}
	c.mu.removed = make(map[string]*logv1.Node)
	for _, node := range nodes.GetListNodes().GetNodes() {
		if node.GetStage() == logv1.Node_STAGE_REMOVED {
			c.mu.removed[node.GetName()] = node
			continue
		}
		c.followAddressLocked(before[node.GetName()], node)
		c.mu.nodes[node.GetName()] = node
	}
	c.addHeardLocked()
	c.setTableLocked(answers[1].GetGetPlacement())
	// The table is current if this node serves as the leader, and a second node is added to
	// it before any shard gets a replica there.
	c.opts.Replicas.SetAlone(serves && len(c.namesLocked()) == 1)
	c.publishLocked()
	return nil
}

// Run keeps the tables up to date until ctx ends.
func (c *Catalog) Run(ctx context.Context) {
	changes := c.opts.Replicas.System().State().Subscribe(feed.System())
	defer changes.Close()
	for {
		// Loading after subscribing misses nothing.
		if err := c.Load(ctx); err != nil && ctx.Err() == nil {
			c.opts.Log.Warn().Err(err).Msg("cannot read the node and namespace tables")
		}
		_, err := changes.Next(ctx)
		if ctx.Err() != nil || errors.Is(err, feed.ErrClosed) {
			return
		}
	}
}

// Changed returns a channel that is closed when the tables are next loaded.
func (c *Catalog) Changed() <-chan struct{} {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.mu.changed
}

// LoadAt is Load after this node's replica has applied a log index, such as that of a result.
func (c *Catalog) LoadAt(ctx context.Context, index uint64) error {
	if err := c.opts.Replicas.System().State().WaitApplied(ctx, index); err != nil {
		return err
	}
	return c.Load(ctx)
}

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
