package transport

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
)

// Registry maps replicas to addresses in two steps. Dragonboat adds the NodeHost of
// each replica, which is replicated and never changes; the cluster sets the name and
// the current address of each NodeHost at any time. So a node's address can change
// without a change of Raft membership.
//
// It is a config.NodeRegistryFactory that returns itself. It outlives the
// NodeHost and is safe for concurrent use.
type Registry struct {
	mu       sync.RWMutex
	valid    config.TargetValidator     // Dragonboat's check of a NodeHostID, set by Create
	replicas map[raftio.NodeInfo]string // to NodeHostID
	nodes    map[string]node            // by NodeHostID

	// Dragonboat's pause after a failure ends by the wall clock. If that is set back, failures of
	// before seem to be in the future, and their labels would be of no use for as long. So each
	// era, which ends when that happens, has labels of its own.
	era int
	// latest is the latest wall clock that was seen in this era, in nanoseconds. wallClock returns it.
	latest    int64
	wallClock func() int64
}

type node struct {
	name, addr string
	// label is the address as passed to Dragonboat. A new label makes Dragonboat forget
	// earlier failures. number is the label's suffix and wraps around.
	label  string
	number int
	// unreached is set if the last connection to the node failed.
	unreached bool
}

// labels is how many labels an address has in an era, because Dragonboat never forgets one. By
// the time a label is reused, its failures are old, unless a peer that cannot be
// reached keeps connecting; then Dragonboat's pauses are right.
const labels = 8

// labelMark separates the address and the number of a label.
const labelMark = "#"

// addrOf returns the address of a label.
func addrOf(label string) string {
	addr, _, _ := strings.Cut(label, labelMark)
	return addr
}

var (
	_ config.NodeRegistryFactory = (*Registry)(nil)
	_ raftio.INodeRegistry       = (*Registry)(nil)
)

// NewRegistry returns an empty Registry.
func NewRegistry() *Registry {
	return &Registry{
		replicas:  make(map[raftio.NodeInfo]string),
		nodes:     make(map[string]node),
		valid:     func(string) bool { return true },
		wallClock: func() int64 { return time.Now().UnixNano() },
	}
}

// SetNode sets the name and the address ("host:port") of the NodeHost nodeHostID. A new
// address applies from the next message on.
func (r *Registry) SetNode(nodeHostID, name, addr string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known := r.nodes[nodeHostID]; known.name != name || known.addr != addr {
		r.lookAtClockLocked()
		r.nodes[nodeHostID] = node{name: name, addr: addr, label: r.labelLocked(addr, 0)}
	}
}

// unreachable records that a connection to the nodes of a label failed. Dragonboat then
// does not contact them for a while, and longer each time.
func (r *Registry) unreachable(label string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lookAtClockLocked()
	for id, n := range r.nodes {
		if n.label == label {
			n.unreached = true
			r.nodes[id] = n
		}
	}
}

// reachable records that a node has connected to this one. It gives the node a new
// label, so that Dragonboat contacts it at once: a node that campaigns after a restart
// needs the answers.
func (r *Registry) reachable(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lookAtClockLocked()
	for id, n := range r.nodes {
		if n.name == name && n.unreached {
			n.unreached = false
			n.number = n.number%labels + 1
			n.label = r.labelLocked(n.addr, n.number)
			r.nodes[id] = n
		}
	}
}

// labelLocked returns a label of this era; the first one of all is the address itself.
func (r *Registry) labelLocked(addr string, number int) string {
	if number += r.era * (labels + 1); number > 0 {
		return addr + labelMark + strconv.Itoa(number)
	}
	return addr
}

// clockStep is Dragonboat's longest pause. A smaller step of the wall clock does no harm.
const clockStep = int64(time.Second)

// lookAtClockLocked begins a new era if the wall clock was set back. All nodes get new labels, also the
// connected ones: Dragonboat may still compare the clock with a failure from which a connection has recovered.
func (r *Registry) lookAtClockLocked() {
	now := r.wallClock()
	if now < r.latest-clockStep {
		r.era, r.latest = r.era+1, now
		for id, n := range r.nodes {
			n.label = r.labelLocked(n.addr, n.number)
			r.nodes[id] = n
		}
	}
	r.latest = max(r.latest, now)
}

// lookAtClock is lookAtClockLocked for every message. It takes the write lock about once a second.
func (r *Registry) lookAtClock() {
	r.mu.RLock()
	moved := r.wallClock() - r.latest
	r.mu.RUnlock()
	if max(moved, -moved) > clockStep {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.lookAtClockLocked()
	}
}

// DropNode removes a NodeHost, e.g. after its node was replaced.
func (r *Registry) DropNode(nodeHostID string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.nodes, nodeHostID)
}

// Create is called by NewNodeHost.
func (r *Registry) Create(_ string, _ uint64, valid config.TargetValidator) (raftio.INodeRegistry, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.valid = valid
	return r, nil
}

// Close is called by NodeHost.Close. It removes the replicas but keeps the nodes.
func (r *Registry) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.replicas)
	return nil
}

// Add records that a replica is on the NodeHost target. Dragonboat calls it for members
// as they are applied, and for the sender of every message. An invalid target, or one
// that differs from the known one, is ignored: it comes from a faulty peer, because a
// replica never moves. A NodeHost without an address is kept, because membership and
// addresses arrive independently.
func (r *Registry) Add(shardID, replicaID uint64, target string) {
	key := raftio.GetNodeInfo(shardID, replicaID)
	r.mu.RLock()
	_, known := r.replicas[key]
	valid := r.valid
	r.mu.RUnlock()
	if known || !valid(target) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.replicas[key]; !known {
		r.replicas[key] = target
	}
}

// Remove removes a replica.
func (r *Registry) Remove(shardID, replicaID uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.replicas, raftio.GetNodeInfo(shardID, replicaID))
}

// RemoveShard removes all replicas of a shard.
func (r *Registry) RemoveShard(shardID uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key := range r.replicas {
		if key.ShardID == shardID {
			delete(r.replicas, key)
		}
	}
}

// Resolve returns the label of a replica's current address, twice: as the target
// to dial, and as the key under which Dragonboat shares a connection, so that all
// shards of a node share one and an address change opens a new one.
func (r *Registry) Resolve(shardID, replicaID uint64) (addr, connKey string, err error) {
	r.lookAtClock()
	r.mu.RLock()
	defer r.mu.RUnlock()
	id, ok := r.replicas[raftio.GetNodeInfo(shardID, replicaID)]
	if !ok {
		return "", "", fmt.Errorf("transport: unknown replica %d of shard %d", replicaID, shardID)
	}
	n, ok := r.nodes[id]
	if !ok || n.addr == "" {
		return "", "", fmt.Errorf("transport: no address for NodeHost %s", id)
	}
	return n.label, n.label, nil
}

// name returns the name of the node that a NodeHost belongs to.
func (r *Registry) name(nodeHostID string) (string, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	n, ok := r.nodes[nodeHostID]
	return n.name, ok
}

// namesAt returns the names of the nodes with an address.
func (r *Registry) namesAt(addr string) []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var names []string
	for _, n := range r.nodes {
		if n.addr == addr && !slices.Contains(names, n.name) {
			names = append(names, n.name)
		}
	}
	return names
}
