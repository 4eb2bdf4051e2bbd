package locator

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// askPause is the longest time between two requests for the status of a shard's nodes while it has
// no known leader. The first pauses are shorter.
const askPause = 100 * time.Millisecond

// Leader is the leader of a shard as far as this node knows.
type Leader struct {
	// Known is false if there is none. Node can be empty nevertheless, if the catalog is behind.
	Known bool
	Node  string
	// NodeID is the node's replica ID in the system shard, 0 if no leader is known.
	NodeID uint64
	Term   uint64
	// Local is set if this node's replica leads.
	Local *replica.Replica
	// Reported is set if this is another node's report.
	Reported bool
	// Moved is closed when the leader may have changed.
	Moved <-chan struct{}
}

// Serving returns the replica from which this node answers reads of a shard, nil if it has none.
func (l *Locator) Serving(shard uint64) *replica.Replica {
	if r, ok := l.opts.Replicas.Replica(shard); ok && r.Serving() && !l.detours(shard) {
		return r
	}
	return nil
}

func (l *Locator) detours(shard uint64) bool { return l.opts.Detour && shard != api.SystemShard }

// Leader returns the leader of a shard without asking other nodes.
func (l *Locator) Leader(shard uint64) Leader {
	leader := l.find(shard)
	if leader.Known && shard != api.SystemShard {
		leader.NodeID = cmp.Or(l.opts.Catalog.Node(leader.Node).GetReplicaId(), leader.NodeID)
	}
	return leader
}

func (l *Locator) find(shard uint64) Leader {
	if r, ok := l.opts.Replicas.Replica(shard); ok && !l.detours(shard) {
		switch info, moved := r.Leadership(); {
		case info.Leader == r.ID():
			return Leader{Known: true, Node: l.self, NodeID: info.Leader, Term: info.Term, Local: r, Moved: moved}
		case r.Serving():
			return Leader{Known: info.Leader != 0, Node: l.opts.Catalog.NameOf(info.Leader), NodeID: info.Leader, Term: info.Term, Moved: moved}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.claims[shard]; c != nil {
		return Leader{Known: c.node != "", Node: c.node, Term: c.term, Reported: true, Moved: c.moved}
	}
	return Leader{Reported: true}
}

// WaitLeader waits until a shard has a leader.
func (l *Locator) WaitLeader(ctx context.Context, shard uint64) (Leader, error) {
	for wait := time.Duration(0); ; wait = min(2*wait+2*time.Millisecond, askPause) {
		leader := l.Leader(shard)
		switch {
		case l.opts.Stopping.Err() != nil:
			return leader, api.ErrStopped
		case l.opts.Catalog.Table().Deleted(shard): // its last leader may still run
			return leader, l.Check(ctx, shard)
		case ctx.Err() != nil && (wait == 0 || leader.Known):
			return leader, api.ErrUnavailable
		case ctx.Err() != nil:
			return leader, api.ErrNoLeader
		case leader.Known:
			return leader, nil
		case leader.Reported:
			if err := l.Check(ctx, shard); err != nil {
				return leader, err
			}
			l.Ask(shard)
		}
		pause.Unless(ctx, leader.Moved, max(wait, time.Millisecond))
	}
}

// FindLeaders waits until this node knows the leader of each data shard that it may have to reach
// through other nodes, but only for as long as they may take to respond.
func (l *Locator) FindLeaders(ctx context.Context) {
	if !l.opts.Detour && !l.opts.Catalog.Placed() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, peers.StatusTimeout)
	defer cancel()
	for _, shard := range l.opts.Catalog.Shards()[1:] {
		if _, err := l.WaitLeader(ctx, shard); err != nil {
			l.opts.Log.Debug().Err(err).Uint64("shard", shard).Msg("no leader is known yet")
		}
	}
}

// Check returns an error if a shard does not exist. It reads the shard table linearizably before it
// rejects a shard that may be new.
func (l *Locator) Check(ctx context.Context, shard uint64) (err error) {
	known := l.opts.Catalog
	table := known.Table()
	if _, local := l.opts.Replicas.Replica(shard); local && !table.Deleted(shard) || table.Shard(shard) != nil {
		return nil
	}
	if !table.Deleted(shard) {
		if table, err = known.LatestTable(ctx); err != nil {
			return err
		}
	}
	switch {
	case table.Deleted(shard):
		return api.Reject(logv1.Reason_REASON_NAMESPACE_NOT_FOUND, "the namespace was deleted with its shard, %d", shard)
	case table.Shard(shard) == nil:
		return api.ErrNoShard
	}
	return nil
}

// Ask requests the status of a shard's nodes, without waiting. At most one such request per node is
// in flight, and it ends within peers.StatusTimeout or when this node stops.
func (l *Locator) Ask(shard uint64) {
	for _, p := range l.Hosts(shard) {
		l.ask(p)
	}
}

func (l *Locator) ask(p *peers.Peer) {
	l.asking.DoChan(p.Name(), func() (any, error) { return p.Status(l.opts.Stopping, &peerv1.StatusRequest{}) })
}

// Hosts returns the other nodes that have a replica of a shard: its leader first, and those that do
// not respond last.
func (l *Locator) Hosts(shard uint64) []*peers.Peer {
	leader := l.Leader(shard).Node
	var first, last []*peers.Peer
	for _, r := range l.opts.Catalog.Table().Row(shard).GetReplicas() {
		name := r.GetNode()
		p := l.Peer(name)
		switch _, silent := l.Report(name); {
		case p == nil:
		case name == leader:
			first = slices.Insert(first, 0, p)
		case silent == 0:
			first = append(first, p)
		default:
			last = append(last, p)
		}
	}
	return append(first, last...)
}
