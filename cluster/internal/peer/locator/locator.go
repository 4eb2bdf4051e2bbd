// Package locator knows which node leads each shard. A serving
// replica on this node knows its leader. For other shards, the locator relies on the status that all
// nodes poll from each other, and asks the shard's nodes at once when a caller needs a leader.
//
// It may import api, replica, catalog and peers. Locator.Run owns its one long-lived goroutine.
package locator

import (
	"context"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/singleflight"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

const (
	// pollAllowance is added to the election timeout for the time that a report is valid, because
	// statuses are polled.
	pollAllowance = 1500 * time.Millisecond
	// expirePause is how often reports are checked for their age.
	expirePause = 250 * time.Millisecond
)

// Options configures a Locator.
type Options struct {
	Replicas        *replica.Host
	Catalog         *catalog.Catalog
	Peers           *peers.Pool
	ElectionTimeout time.Duration
	// Detour makes this node reach its own data replicas through its peer port, as it reaches those
	// of other nodes. It is for tests.
	Detour bool
	// EtcdNamespace is compared with that of the other nodes.
	EtcdNamespace string
	// Stopping is done when the node begins to reject calls.
	Stopping context.Context
	Log      zerolog.Logger
}

// Locator is safe for concurrent use.
type Locator struct {
	opts    Options
	self    string
	started time.Time
	asking  singleflight.Group
	// detour calls this node; it is nil without Options.Detour.
	detour *peers.Peer

	mu     sync.Mutex // protects what follows
	claims map[uint64]*claim
}

// claim is the last node that was reported to lead a shard.
type claim struct {
	node  string // empty if none is known
	term  uint64
	moved chan struct{} // closed and replaced when node changes
}

func (c *claim) set(node string) {
	if c.node != node {
		close(c.moved)
		c.node, c.moved = node, make(chan struct{})
	}
}

// New returns a locator that knows only the leaders of local replicas until Run.
func New(opts Options) *Locator {
	l := &Locator{
		opts: opts, self: opts.Catalog.Identity().Name, started: time.Now(),
		claims: make(map[uint64]*claim),
	}
	if opts.Detour {
		l.detour = opts.Peers.Self()
	}
	return l
}

// Peer returns the peer with a name, nil if there is none.
func (l *Locator) Peer(name string) *peers.Peer {
	if name == l.self {
		return l.detour
	}
	return l.opts.Peers.Get(name)
}

// hear processes the status of a node that follows last.
func (l *Locator) hear(node string, last, status *peerv1.StatusResponse) {
	followed := make(map[uint64]string) // before the lock, because the catalog has its own
	for _, s := range status.GetShards() {
		if !s.GetIsLeader() && s.GetLeaderReplicaId() != 0 {
			followed[s.GetShardId()] = l.opts.Catalog.NameOf(s.GetLeaderReplicaId())
		}
	}
	l.record(node, last, status, followed)
}

// record updates the claims. followed has the leaders that the node follows, by shard.
func (l *Locator) record(node string, last, status *peerv1.StatusResponse, followed map[uint64]string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if theirs := status.GetEtcdNamespace(); theirs != "" && l.opts.EtcdNamespace != "" && theirs != l.opts.EtcdNamespace && theirs != last.GetEtcdNamespace() {
		l.opts.Log.Warn().Str("peer", node).Str("theirs", theirs).Str("ours", l.opts.EtcdNamespace).
			Msg("the node has another --etcd-namespace, so etcd clients get different data from it: set the same value on all nodes")
	}
	for _, s := range last.GetShards() {
		if c := l.claims[s.GetShardId()]; c != nil && c.node == node && !peers.ShardOf(status, s.GetShardId()).GetIsLeader() {
			c.set("")
		}
	}
	for _, s := range status.GetShards() {
		leader := followed[s.GetShardId()]
		if s.GetIsLeader() {
			leader = node
		}
		if leader == "" {
			continue
		}
		// A follower's word counts only for a new term, so it cannot revive a leader that has gone silent.
		if c := l.claimLocked(s.GetShardId()); s.GetTerm() > c.term || s.GetTerm() == c.term && s.GetIsLeader() {
			c.term = s.GetTerm()
			c.set(leader)
		}
	}
}

// Learn records the leader that a replica has named in a response, so that the response is not passed on
// with an earlier term than that replica's.
func (l *Locator) Learn(shard, term uint64, leader string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.claimLocked(shard); term > c.term && leader != "" {
		c.term = term
		c.set(leader)
	}
}

func (l *Locator) claimLocked(shard uint64) *claim {
	c := l.claims[shard]
	if c == nil {
		c = &claim{moved: make(chan struct{})}
		l.claims[shard] = c
	}
	return c
}

// Report returns the last status of another node, which may be nil, and for how long the node has not
// responded. That is 0 while its status is current.
func (l *Locator) Report(node string) (status *peerv1.StatusResponse, silent time.Duration) {
	switch last := l.opts.Peers.Reports().Of(node); {
	case last.Status == nil:
		return nil, max(1, time.Since(l.started))
	case last.Current(l.opts.ElectionTimeout + pollAllowance):
		return last.Status, 0
	default:
		return last.Status, time.Since(last.Asked)
	}
}

// Run follows the statuses of the other nodes until ctx is done.
func (l *Locator) Run(ctx context.Context) {
	var heard peers.Reports
	var expiry <-chan time.Time
	for {
		changed, reports := l.opts.Peers.Changed(), l.opts.Peers.Reports()
		for _, r := range reports {
			if last := heard.Of(r.Node).Status; last != r.Status {
				l.hear(r.Node, last, r.Status)
			}
		}
		if heard = reports; expiry == nil && (len(reports) > 0 || l.detour != nil) {
			expiry = time.Tick(expirePause)
		}
		select {
		case <-changed:
		case <-expiry:
			l.expire()
		case <-ctx.Done():
			return
		}
	}
}

// expire forgets leaders that have stopped responding, and deleted shards.
func (l *Locator) expire() {
	if l.detour != nil {
		l.ask(l.detour)
	}
	table := l.opts.Catalog.Table()
	l.mu.Lock()
	defer l.mu.Unlock()
	for shard, c := range l.claims {
		if table.Deleted(shard) {
			close(c.moved)
			delete(l.claims, shard)
		} else if _, silent := l.Report(c.node); silent > 0 {
			c.set("")
		}
	}
}
