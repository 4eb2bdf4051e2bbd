package cluster

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"sync"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// directory is this node's copy of the system shard's tables of nodes and namespaces,
// reloaded whenever this replica applies a change. It may be behind the cluster.
type directory struct {
	cluster *Cluster
	// configured has the configured addresses, by name.
	configured map[string]string
	// loading is held by load, and locked before mu, so that no load overwrites a later
	// one.
	loading sync.Mutex

	mu struct {
		sync.RWMutex
		nodes map[string]*logv1.Node
		// removed has the records of nodes that were removed.
		removed map[string]*logv1.Node
		// hearsay reports whether nodes come from peers, because this node has no table
		// yet.
		hearsay    bool
		namespaces map[string]*logv1.Namespace
		// active has the namespaces that can be used, by name and by address.
		active map[string]*logv1.Namespace
		// moved has the addresses that nodes reported themselves since their record was
		// written.
		moved map[string]string
		// started has the peer URL with which a node last started, if UpdateMember has changed
		// its record since. A wrong URL must not disconnect a running node.
		started map[string]string
		// heard has the nodes that peers reported and the table lacks; see hear.
		heard map[string]*logv1.Node
		// changed is closed and replaced by every load.
		changed chan struct{}
	}
}

func newDirectory(c *Cluster) *directory {
	d := &directory{cluster: c, configured: make(map[string]string)}
	for _, p := range c.cfg.InitialCluster {
		d.configured[p.Name] = p.URL
	}
	d.mu.moved = make(map[string]string)
	d.mu.nodes, d.mu.heard = make(map[string]*logv1.Node), make(map[string]*logv1.Node)
	d.mu.started = make(map[string]string)
	d.mu.changed = make(chan struct{})
	return d
}

// seed publishes the configured members, before the table can be read.
func (d *directory) seed() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.spreadLocked()
}

// expect uses the nodes that peers reported, until the table can be read.
func (d *directory) expect(nodes map[string]*logv1.Node) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(nodes) > 0 && (len(d.mu.nodes) == 0 || d.mu.hearsay) {
		d.mu.nodes, d.mu.hearsay = nodes, true
		d.spreadLocked()
	}
}

// load reads the tables from this node's replica, and wakes who waits for a change.
func (d *directory) load(ctx context.Context) error {
	if err := d.read(ctx); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.mu.changed)
	d.mu.changed = make(chan struct{})
	return nil
}

// read is load for who itself runs after each change. It wakes nobody: follow does, once it hears
// of what read found.
func (d *directory) read(ctx context.Context) error {
	d.loading.Lock()
	defer d.loading.Unlock()
	serves := d.cluster.shards[systemShard].asLeader.Serves()
	system := d.cluster.shards[systemShard].machine
	nodes, err := system.Query(ctx, &queryv1.Query{Body: &queryv1.Query_ListNodes{ListNodes: &queryv1.ListNodes{Removed: true}}})
	if err != nil {
		return err
	}
	namespaces, err := system.Query(ctx, &queryv1.Query{Body: &queryv1.Query_ListNamespaces{ListNamespaces: &queryv1.ListNamespaces{}}})
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.mu.nodes
	if len(nodes.GetListNodes().GetNodes()) > 0 || !d.cluster.id.Join {
		d.mu.nodes, d.mu.hearsay = make(map[string]*logv1.Node), false
	}
	d.mu.removed = make(map[string]*logv1.Node)
	for _, node := range nodes.GetListNodes().GetNodes() {
		if node.GetStage() == logv1.Node_STAGE_REMOVED {
			d.mu.removed[node.GetName()] = node
			continue
		}
		d.followAddressLocked(before[node.GetName()], node)
		d.mu.nodes[node.GetName()] = node
	}
	d.addHeardLocked()
	d.mu.namespaces = make(map[string]*logv1.Namespace)
	d.mu.active = make(map[string]*logv1.Namespace)
	for _, ns := range namespaces.GetListNamespaces().GetNamespaces() {
		d.mu.namespaces[ns.GetName()] = ns
		if ns.GetState() == logv1.Namespace_STATE_ACTIVE {
			d.mu.active[ns.GetName()], d.mu.active[address(ns)] = ns, ns
		}
	}
	// The table is current if this node serves as the leader, and a second node is added to
	// it before any shard gets a replica there.
	d.cluster.alone.Store(serves && len(d.namesLocked()) == 1)
	d.spreadLocked()
	return nil
}

// followAddressLocked updates what is known of a node's address when its record changes.
func (d *directory) followAddressLocked(old, node *logv1.Node) {
	name, differs := node.GetName(), old.GetPeerUrl() != node.GetPeerUrl()
	if old.GetStarts() != 0 && old.GetStarts() == node.GetStarts() && old.GetIncarnation() == node.GetIncarnation() {
		if differs && d.mu.started[name] == "" {
			d.mu.started[name] = old.GetPeerUrl()
		}
		return
	}
	delete(d.mu.started, name)
	if differs {
		delete(d.mu.moved, name)
	}
}

// follow keeps the tables up to date until ctx ends.
func (d *directory) follow(ctx context.Context) {
	changes := d.cluster.shards[systemShard].machine.Subscribe(feed.System())
	defer changes.Close()
	for {
		// Loading after subscribing misses nothing. The events themselves are ignored:
		// the tables are small and seldom change.
		if err := d.load(ctx); err != nil && ctx.Err() == nil {
			d.cluster.log.Warn().Err(err).Msg("cannot read the tables of nodes and namespaces")
		}
		_, err := changes.Next(ctx)
		if ctx.Err() != nil || errors.Is(err, feed.ErrClosed) {
			return
		}
	}
}

// spreadLocked passes the nodes' addresses to the transport and the forwarders.
func (d *directory) spreadLocked() {
	c := d.cluster
	for name, node := range d.mu.removed {
		c.registry.DropNode(nodeHostID(c.id.ClusterID, name, node.GetGeneration()))
		c.dropPeer(name)
	}
	for _, name := range d.namesLocked() {
		if unnamed(name) {
			continue
		}
		url := d.urlLocked(name)
		generation := max(1, d.mu.nodes[name].GetGeneration())
		if generation > 1 {
			c.registry.DropNode(nodeHostID(c.id.ClusterID, name, generation-1))
		}
		if address, err := parsePeerURL(url); err == nil {
			c.registry.SetNode(nodeHostID(c.id.ClusterID, name, generation), name, address)
		}
		if name != c.id.Name && url != "" {
			c.ensurePeer(name, url)
		}
	}
}

// namesLocked returns the names of all nodes, sorted.
func (d *directory) namesLocked() []string {
	names := slices.Collect(maps.Keys(d.mu.nodes))
	for _, name := range d.initialLocked() {
		if d.awaitedLocked(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// initialLocked returns the nodes that the cluster began with. Until this node has a table,
// it takes the configured ones for them, unless they may be those of another cluster.
func (d *directory) initialLocked() []string {
	if !d.cluster.id.Seeded && (len(d.mu.nodes) == 0 || d.mu.hearsay) {
		return slices.Collect(maps.Keys(d.configured))
	}
	return d.cluster.id.Members
}

// awaitedLocked reports whether a node is one that the cluster began with and has not
// registered yet.
func (d *directory) awaitedLocked(name string) bool {
	return d.mu.nodes[name] == nil && d.mu.removed[name] == nil && slices.Contains(d.initialLocked(), name)
}

// urlLocked returns a node's peer URL: the one it reported itself, else the one it started
// with, else the one on record, else the configured one.
func (d *directory) urlLocked(name string) string {
	switch {
	case name == d.cluster.id.Name:
		return d.cluster.cfg.AdvertisePeerURL
	case d.mu.moved[name] != "":
		return d.mu.moved[name]
	case d.mu.started[name] != "":
		return d.mu.started[name]
	case d.mu.nodes[name].GetPeerUrl() != "":
		return d.mu.nodes[name].GetPeerUrl()
	default:
		return d.configured[name]
	}
}

// learnAddress learns a node's address from its request. Otherwise a node that restarts
// at another address would not be found by the nodes whose votes it needs to change its
// record. The transport checks which node answers there.
func (d *directory) learnAddress(header http.Header) {
	name, url := header.Get(nodeHeader), header.Get(peerURLHeader)
	incarnation, err := parseID(header.Get(incarnationHeader))
	if _, bad := parsePeerURL(url); bad != nil || err != nil || name == d.cluster.id.Name {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	node, known := d.mu.nodes[name]
	if known && node.GetIncarnation() != 0 && node.GetIncarnation() != incarnation || !known && !d.awaitedLocked(name) {
		return
	}
	if d.urlLocked(name) != url {
		d.mu.moved[name] = url
		d.spreadLocked()
	}
}

// knows reports whether a node is on record or awaited.
func (d *directory) knows(name string) bool { return d.node(name) != nil || d.awaited(name) }

// awaited reports whether a node is one that the cluster began with and has not registered
// yet.
func (d *directory) awaited(name string) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.awaitedLocked(name)
}

// node returns a node's record, nil if there is none.
func (d *directory) node(name string) *logv1.Node {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.mu.nodes[name]
}

// unnamedAt returns the provisional name of the node that was added without a name at a URL,
// empty if there is none.
func (d *directory) unnamedAt(url string) string {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for name, node := range d.mu.nodes {
		if unnamed(name) && node.GetPeerUrl() == url {
			return name
		}
	}
	return ""
}

// removed returns the record of a removed node, nil if there is none.
func (d *directory) removed(name string) *logv1.Node {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.mu.removed[name]
}

// records returns all nodes on record, sorted by name.
func (d *directory) records() []*logv1.Node {
	d.mu.RLock()
	defer d.mu.RUnlock()
	nodes := make([]*logv1.Node, 0, len(d.mu.nodes))
	for _, name := range d.namesLocked() {
		if node := d.mu.nodes[name]; node != nil {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// nameOf returns the name of the node with a replica ID, empty if unknown.
func (d *directory) nameOf(replica uint64) string {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for name, node := range d.mu.nodes {
		if node.GetReplicaId() == replica && replica != 0 { // a node that peers reported has none
			return name
		}
	}
	// Initial members have replica IDs before they are on record.
	members := d.cluster.id.Members
	if i := int(replica) - 1; i >= 0 && i < len(members) && d.awaitedLocked(members[i]) {
		return members[i]
	}
	return ""
}

// initialReplica returns the replica ID of a node that the cluster began with.
func (d *directory) initialReplica(name string) uint64 {
	return uint64(slices.Index(d.cluster.id.Members, name) + 1)
}

// change returns a channel that is closed when the tables are next loaded.
func (d *directory) change() <-chan struct{} {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.mu.changed
}
