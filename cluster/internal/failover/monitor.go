package failover

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peers"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// The pause between two polls doubles from firstPause to lastPause.
const (
	firstPause = 2 * time.Millisecond
	lastPause  = 32 * time.Millisecond
)

// leastPatience is the least time that a candidate waits for votes before it campaigns again.
const leastPatience = 100 * time.Millisecond

// campaign is an election that this node has started.
type campaign struct {
	// term is the one before the election.
	term  uint64
	began time.Time
}

// Options configures a Monitor.
type Options struct {
	Replicas *replica.Host
	Catalog  *catalog.Catalog
	Peers    *peers.Pool
	// Connected reports whether a node has a Raft connection to this one.
	Connected       func(node string) bool
	ElectionTimeout time.Duration
	Log             zerolog.Logger
}

// Monitor starts elections in the shards of a node that is gone. It is safe for concurrent use.
type Monitor struct {
	opts         Options
	disconnected chan string

	mu     sync.Mutex // protects stated
	stated map[uint64]statement
}

// New returns a monitor that does nothing before Run.
func New(opts Options) *Monitor {
	return &Monitor{opts: opts, disconnected: make(chan string, 16), stated: make(map[uint64]statement)}
}

// Disconnected reports that the last Raft connection from a node has closed. It does not block.
func (m *Monitor) Disconnected(node string) {
	select {
	case m.disconnected <- node:
	default: // the election timeout remains
	}
}

// Run handles closed connections until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	ended, active := make(chan string), make(map[string]bool)
	for {
		select {
		case node := <-m.disconnected:
			if active[node] {
				continue
			}
			active[node] = true
			work.Go(func() {
				m.replace(ctx, node)
				select {
				case ended <- node:
				case <-ctx.Done():
				}
			})
		case node := <-ended:
			delete(active, node)
		case <-ctx.Done():
			return
		}
	}
}

// replace polls the other nodes until the shards that a node led have new leaders. It gives up if the
// node responds, if no quorum does, or after half an election timeout.
func (m *Monitor) replace(ctx context.Context, node string) {
	ctx, cancel := context.WithTimeout(ctx, m.opts.ElectionTimeout/2)
	defer cancel()
	leader := m.opts.Catalog.Node(node).GetReplicaId()
	shards := slices.DeleteFunc(slices.Clone(m.opts.Replicas.All()), func(r *replica.Replica) bool {
		known, _ := r.Leadership()
		return leader == 0 || known.Leader != leader || !slices.Contains(r.Voters(), r.ID())
	})
	campaigns := make(map[uint64]campaign) // by shard
	for wait := firstPause; len(shards) > 0; wait = min(2*wait, lastPause) {
		voters, began := shards[0].Voters(), time.Now()
		responses := m.poll(ctx, node, voters)
		patience := leastPatience + 2*time.Since(began)
		if !responses[shards[0].ID()].GetLost() {
			return
		}
		if len(responses) < quorum(voters) && ctx.Err() == nil {
			m.opts.Log.Info().Str("leader", node).Msg("lost the leader, and no quorum responds; the election timeout applies")
			pause.For(ctx, lastPause) // before the poll of another node starts this again
			return
		}
		for _, r := range shards {
			term, ok := successor(r.Shard(), r.ID(), r.Voters(), responses)
			if !ok || !leaderless(r, leader) {
				continue
			}
			if term, ok = campaigns[r.Shard()].next(term, time.Now(), patience); ok {
				m.opts.Log.Info().Str("leader", node).Uint64("shard", r.Shard()).Uint64("term", term).
					Msg("a quorum has lost the leader; starting an election")
				campaigns[r.Shard()] = campaign{term: term, began: time.Now()}
				r.Succeed(leader, term)
			}
		}
		if !pause.For(ctx, wait) {
			m.opts.Log.Info().Str("leader", node).Msg("lost the leader, and no other was elected early; the election timeout applies")
			return
		}
		shards = slices.DeleteFunc(shards, func(r *replica.Replica) bool { return !leaderless(r, leader) })
	}
}

// next returns the term after which the successor in a term campaigns now, if it should. With more than
// three voters, two nodes that missed each other's responses can split the vote. Raft lets only a follower
// campaign at once, so a candidate must first move to a later term.
func (c campaign) next(term uint64, now time.Time, patience time.Duration) (uint64, bool) {
	if c.began.IsZero() || term != c.term+1 { // not a candidate
		return term, true
	}
	return term + 1, now.Sub(c.began) >= patience
}

// leaderless reports whether a replica knows no leader other than a former one.
func leaderless(r *replica.Replica, former uint64) bool {
	known, _ := r.Leadership()
	return known.Leader == 0 || known.Leader == former
}

// poll asks all voters but one whether they have lost that one, and returns the responses by replica ID.
// Once this node and a quorum have responded, the others get as much time again.
func (m *Monitor) poll(ctx context.Context, leader string, voters []uint64) map[uint64]*peerv1.PollResponse {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type reply struct {
		from     uint64
		response *peerv1.PollResponse // nil if the call failed
	}
	self, began := m.opts.Replicas.System().ID(), time.Now()
	replies, open := make(chan reply, len(voters)), 0
	for _, id := range voters {
		peer := m.opts.Peers.ByReplica(id)
		if id != self && (peer == nil || peer.Name() == leader) {
			continue
		}
		open++
		asking.Go(func() {
			if id == self {
				replies <- reply{id, m.check(ctx, leader)}
				return
			}
			response, _ := peer.Poll(ctx, leader) // a node that does not respond does not count
			replies <- reply{id, response}
		})
	}
	responses := make(map[uint64]*peerv1.PollResponse)
	var late <-chan time.Time
	for ; open > 0; open-- {
		select {
		case r := <-replies:
			if r.response != nil {
				responses[r.from] = r.response
			}
		case <-late:
			return responses
		}
		if late == nil && responses[self] != nil && len(responses) >= quorum(voters) {
			late = time.After(time.Since(began) + lastPause/4)
		}
	}
	return responses
}
