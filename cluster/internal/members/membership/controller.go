package membership

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/members/leadership"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/locator"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/serve/reader"
	"github.com/conclavehq/conclave/cluster/internal/serve/router"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// pollPause is the time between two checks of another node's progress.
const pollPause = 50 * time.Millisecond

// Options has the components and settings that a Controller uses.
type Options struct {
	Replicas   *replica.Host
	Catalog    *catalog.Catalog
	Peers      *peers.Pool
	Locator    *locator.Locator
	Reader     *reader.Reader
	Router     *router.Router
	Leadership *leadership.Transfers
	// ElectionTimeout is how long a learner may take to catch up before it is promoted.
	ElectionTimeout time.Duration
	// Stopping is done when the node begins to reject calls.
	Stopping context.Context
	Log      zerolog.Logger
}

// Controller changes the membership. It keeps no state besides the node table, and is safe for
// concurrent use. If a change does not take effect in time, its methods return api.ErrUnavailable,
// and the change continues.
type Controller struct {
	self            string // this node's name
	replicas        *replica.Host
	catalog         *catalog.Catalog
	peers           *peers.Pool
	locator         *locator.Locator
	reader          *reader.Reader
	router          *router.Router
	leadership      *leadership.Transfers
	electionTimeout time.Duration
	stopping        context.Context
	log             zerolog.Logger
}

// New returns the controller of a node.
func New(opts Options) *Controller {
	return &Controller{
		self: opts.Catalog.Identity().Name, replicas: opts.Replicas, catalog: opts.Catalog, peers: opts.Peers,
		locator: opts.Locator, reader: opts.Reader, router: opts.Router, leadership: opts.Leadership, electionTimeout: opts.ElectionTimeout,
		stopping: opts.Stopping, log: opts.Log,
	}
}

// Run reconciles the Raft membership with the node table whenever this node leads the system shard,
// until ctx is done.
func (c *Controller) Run(ctx context.Context) { c.catalog.Reconcile(ctx, c.reconcileAll) }

// everywhere returns this node's replicas of the shards that every node has. With placement, that is
// only the system shard.
func (c *Controller) everywhere() []*replica.Replica {
	if c.catalog.Placed() {
		return c.replicas.All()[:1]
	}
	return c.replicas.All()
}

// Member is a node of the cluster: its record in the system shard and its current
// status.
type Member struct {
	Node *logv1.Node
	// Reachable reports whether the node responded on its peer port.
	Reachable bool
	// Shards is the node's view of its replicas, if it is reachable.
	Shards []api.ShardStatus
	// Uptime is 0 and FreeBytes nil if the node did not report them.
	Uptime    time.Duration
	FreeBytes *int64
	// Binary is nil for this node, and if the node did not report it.
	Binary *peerv1.Binary
	// Status is its complete report. Only Cluster.MembersView sets it for this node.
	Status *peerv1.StatusResponse
	// ClockOffset is how far its clock is ahead of the cluster time. Only Cluster.MembersView sets it.
	ClockOffset time.Duration
	// TimeGuessed reports that no quorum of clocks confirms that cluster time.
	TimeGuessed bool
}

// Version returns the version that the node runs. Its record has an earlier one until it has registered, which it cannot while it is aside.
func (m Member) Version() string { return cmp.Or(m.Status.GetVersion(), m.Node.GetVersion()) }

// List returns the members, by name, each with its current status.
func (c *Controller) List(ctx context.Context) ([]Member, error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	answer, err := c.reader.Query(ctx, api.SystemShard, api.ReadOptions{},
		&queryv1.Query{Body: &queryv1.Query_ListNodes{ListNodes: &queryv1.ListNodes{}}})
	if err != nil {
		return nil, err
	}
	return c.Describe(ctx, answer.GetListNodes().GetNodes()), nil
}

// Describe asks nodes, and the founders that have not started, for their status.
func (c *Controller) Describe(ctx context.Context, nodes []*logv1.Node) []Member {
	nodes = catalog.WithUnstarted(nodes, c.catalog.Unstarted())
	members := make([]Member, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		members[i].Node = node
		asking.Go(func() {
			shards, status, err := c.peers.Describe(ctx, node.GetName())
			members[i].Shards, members[i].Reachable = shards, err == nil
			if status != nil {
				members[i].Uptime, members[i].FreeBytes = time.Duration(status.GetUptimeMs())*time.Millisecond, status.FreeBytes
				members[i].Binary, members[i].Status = status.GetBinary(), status
			}
		})
	}
	asking.Wait()
	return members
}

// nodes returns the node table with everything that is acknowledged, including the nodes that
// were removed.
func (c *Controller) nodes(ctx context.Context) ([]*logv1.Node, error) {
	answer, err := c.reader.Query(ctx, api.SystemShard, api.ReadOptions{},
		&queryv1.Query{Body: &queryv1.Query_ListNodes{ListNodes: &queryv1.ListNodes{Removed: true}}})
	return answer.GetListNodes().GetNodes(), err
}

// record returns the record of a node with everything that is acknowledged, nil if there is
// none.
func (c *Controller) record(ctx context.Context, name string) (*logv1.Node, error) {
	nodes, err := c.nodes(ctx)
	for _, node := range nodes {
		if node.GetName() == name {
			return node, err
		}
	}
	return nil, err
}
