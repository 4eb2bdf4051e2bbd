package failover

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// statement is what this node has told others about its log of a shard.
type statement struct {
	position *peerv1.LogPosition
	at       time.Time
}

// Respond answers another node's poll. If this node has lost the leader too, it polls as well: it may be
// the one that should campaign, although its connection closed long ago.
func (m *Monitor) Respond(ctx context.Context, leader string) *peerv1.PollResponse {
	response := m.check(ctx, leader)
	if response.GetLost() {
		m.trigger(trigger{node: leader, repeats: true})
	}
	return response
}

// check returns whether this node has lost another, and if so, where its logs end in the shards that have
// no other leader.
func (m *Monitor) check(ctx context.Context, leader string) *peerv1.PollResponse {
	peer := m.opts.Peers.Get(leader)
	if peer == nil || m.opts.Connected(leader) || !peer.Gone(ctx) || m.opts.Connected(leader) {
		return &peerv1.PollResponse{}
	}
	response := &peerv1.PollResponse{Lost: true}
	for _, r := range m.opts.Replicas.All() {
		if !m.leaderless(r, leader) {
			continue
		}
		position, err := m.position(r)
		if err != nil {
			r.Log().Warn().Err(err).Msg("cannot take part in an early election")
			continue
		}
		response.Positions = append(response.Positions, position)
	}
	return response
}

// position returns the end of a replica's log. Within a term it repeats its first answer, although the
// leader's last entries may have been appended since. Otherwise two nodes could each find itself ahead,
// and split the vote.
func (m *Monitor) position(r *replica.Replica) (*peerv1.LogPosition, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	known, _ := r.Leadership()
	if last, ok := m.stated[r.Shard()]; ok && last.position.GetTerm() == known.Term && time.Since(last.at) < m.opts.ElectionTimeout {
		return last.position, nil
	}
	end, err := r.LogEnd()
	if err != nil {
		return nil, err
	}
	position := &peerv1.LogPosition{ShardId: r.Shard(), Term: known.Term, LastTerm: end.Term, LastIndex: end.Index}
	m.stated[r.Shard()] = statement{position: position, at: time.Now()}
	return position, nil
}

// successor reports whether a replica is the one to campaign in a shard, with its position and the latest
// term. That takes a quorum of voters that have lost the leader, none of which has a more complete log.
// The lowest replica ID breaks a tie.
func successor(shard, self uint64, voters []uint64, responses map[uint64]*peerv1.PollResponse) (own *peerv1.LogPosition, latest uint64, ok bool) {
	positionOf := func(id uint64) *peerv1.LogPosition {
		positions := responses[id].GetPositions()
		if i := slices.IndexFunc(positions, func(p *peerv1.LogPosition) bool { return p.GetShardId() == shard }); i >= 0 {
			return positions[i]
		}
		return nil
	}
	own, lost := positionOf(self), 0
	if own == nil {
		return nil, 0, false
	}
	for _, id := range voters {
		other := positionOf(id)
		if other == nil {
			continue
		}
		if cmp.Or(cmp.Compare(other.GetLastTerm(), own.GetLastTerm()), cmp.Compare(other.GetLastIndex(), own.GetLastIndex()), cmp.Compare(self, id)) > 0 {
			return nil, 0, false
		}
		latest = max(latest, other.GetTerm())
		lost++
	}
	return own, latest, lost >= quorum(voters)
}

func quorum(voters []uint64) int { return len(voters)/2 + 1 }
