package failover

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// The pause between two polls doubles from firstPause to lastPause.
const (
	firstPause = 2 * time.Millisecond
	lastPause  = 32 * time.Millisecond
)

// trigger is a reason to check whether a node is gone.
type trigger struct {
	node string
	// repeats is set for another node's poll, which is sent again if it has no effect.
	repeats bool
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
	opts     Options
	triggers chan trigger

	mu     sync.Mutex // protects stated
	stated map[uint64]statement
}

// New returns a monitor that does nothing before Run.
func New(opts Options) *Monitor {
	return &Monitor{opts: opts, triggers: make(chan trigger, 16), stated: make(map[uint64]statement)}
}

// Disconnected reports that the last Raft connection from a node has closed. It does not block.
func (m *Monitor) Disconnected(node string) { m.trigger(trigger{node: node}) }

func (m *Monitor) trigger(t trigger) {
	select {
	case m.triggers <- t:
	default: // the election timeout remains
	}
}

// Run handles closed connections until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	// again has the nodes that are being checked, and whether a connection has closed since that began.
	ended, again := make(chan string), make(map[string]bool)
	start := func(node string) {
		again[node] = false
		work.Go(func() {
			m.replace(ctx, node)
			select {
			case ended <- node:
			case <-ctx.Done():
			}
		})
	}
	for {
		select {
		case t := <-m.triggers:
			if _, active := again[t.node]; !active {
				start(t.node)
			} else if !t.repeats {
				again[t.node] = true
			}
		case node := <-ended:
			if again[node] {
				start(node)
			} else {
				delete(again, node)
			}
		case <-ctx.Done():
			return
		}
	}
}

// replace polls the other nodes until the shards that a node led have new leaders. It gives up if the
// node responds, if no quorum does, or after an election timeout.
func (m *Monitor) replace(ctx context.Context, node string) {
	ctx, cancel := context.WithTimeout(ctx, m.opts.ElectionTimeout)
	defer cancel()
	elections := make(map[uint64]election) // by shard
	for wait := firstPause; ; wait = min(2*wait, lastPause) {
		shards := m.orphans(node)
		if len(shards) == 0 {
			return
		}
		groups, began := make([][]string, len(shards)), time.Now()
		for i, r := range shards {
			for _, id := range r.Voters() {
				groups[i] = append(groups[i], m.opts.Catalog.NameOf(id))
			}
		}
		responses := m.poll(ctx, node, groups)
		roundTrip := time.Since(began)
		if !responses[m.opts.Catalog.Identity().Name].GetLost() {
			return
		}
		if quorums(groups, responses) == 0 && ctx.Err() == nil {
			m.opts.Log.Info().Str("leader", node).Msg("lost the leader, and no quorum responds; the election timeout applies")
			pause.For(ctx, lastPause) // before the poll of another node starts this again
			return
		}
		for _, r := range shards {
			voters, byID, leader := r.Voters(), make(map[uint64]*peerv1.PollResponse), uint64(0)
			for _, id := range voters {
				name := m.opts.Catalog.NameOf(id)
				if byID[id] = responses[name]; name == node {
					leader = id
				}
			}
			own, latest, ok := successor(r.Shard(), r.ID(), voters, byID)
			if !ok || leader == 0 || !m.leaderless(r, node) {
				continue
			}
			e := elections[r.Shard()].observe(latest, time.Now())
			known, _ := r.Leadership()
			if term, due := e.due(own, known.Leader == leader && known.Term == latest, roundTrip, time.Now()); due {
				if !e.logged {
					m.opts.Log.Info().Str("leader", node).Uint64("shard", r.Shard()).Uint64("term", term).
						Msg("a quorum has lost the leader; starting an election")
				}
				e.logged = true
				r.Succeed(leader, term)
			}
			elections[r.Shard()] = e
		}
		if !pause.For(ctx, wait) {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				m.opts.Log.Info().Str("leader", node).Msg("lost the leader, and no other was elected early; the election timeout applies")
			}
			return
		}
	}
}

// orphans returns this node's voting replicas that follow a leader, or have known none for less than an
// election timeout: an election that fails leaves all replicas without a leader.
func (m *Monitor) orphans(leader string) []*replica.Replica {
	return slices.DeleteFunc(slices.Clone(m.opts.Replicas.All()), func(r *replica.Replica) bool {
		known, _ := r.Leadership()
		orphan := m.leaderless(r, leader) && (known.Leader != 0 || time.Since(r.LeaderLost()) < m.opts.ElectionTimeout)
		return !orphan || !m.opts.Catalog.Hosts(leader, r.Shard()) || !slices.Contains(r.Voters(), r.ID())
	})
}

// leaderless reports whether a replica knows no leader other than one on a node.
func (m *Monitor) leaderless(r *replica.Replica, former string) bool {
	known, _ := r.Leadership()
	return known.Leader == 0 || m.opts.Catalog.NameOf(known.Leader) == former
}

// quorums returns in how many groups of voters a quorum has responded.
func quorums(groups [][]string, responses map[string]*peerv1.PollResponse) (count int) {
	for _, voters := range groups {
		responded := 0
		for _, name := range voters {
			if responses[name] != nil {
				responded++
			}
		}
		if responded > len(voters)/2 {
			count++
		}
	}
	return count
}

// poll asks the voters of some shards whether they have lost one of them, and returns the responses by
// node. Once this node and a quorum of each shard have responded, the others get as much time again.
func (m *Monitor) poll(ctx context.Context, leader string, groups [][]string) map[string]*peerv1.PollResponse {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type reply struct {
		from     string
		response *peerv1.PollResponse // nil if the call failed
	}
	self, began := m.opts.Catalog.Identity().Name, time.Now()
	voters := slices.Compact(slices.Sorted(slices.Values(slices.Concat(groups...))))
	replies, open := make(chan reply, len(voters)), 0
	for _, name := range voters {
		peer := m.opts.Peers.Get(name)
		if name != self && (peer == nil || peer.Name() == leader) {
			continue
		}
		open++
		asking.Go(func() {
			if name == self {
				replies <- reply{name, m.check(ctx, leader)}
				return
			}
			response, _ := peer.Poll(ctx, leader) // a node that does not respond does not count
			replies <- reply{name, response}
		})
	}
	responses := make(map[string]*peerv1.PollResponse)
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
		if late == nil && responses[self] != nil && quorums(groups, responses) == len(groups) {
			late = time.After(time.Since(began) + lastPause/4)
		}
	}
	return responses
}
