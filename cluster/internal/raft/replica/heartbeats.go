package replica

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"github.com/conclavehq/conclave/internal/pause"
)

// While a ReadIndex is pending, Dragonboat's heartbeats carry its context as a hint, and go only to
// voters. A learner needs heartbeats to find its leader, and the leader resumes replication to it only
// after a response. This file keeps them flowing.

// ownRead is the high word of the contexts that beatLearners makes. Dragonboat puts a tick there.
const ownRead = math.MaxUint64

// pendingRead identifies a leader's latest pending ReadIndex. The zero value means that there is none.
type pendingRead struct {
	hint pb.SystemCtx
	term uint64
}

// heartbeats follows the heartbeats that a leader sends. It is safe for concurrent use.
type heartbeats struct {
	// wake has a token after pending has left its zero value.
	wake chan struct{}

	mu      sync.Mutex // protects what follows
	pending pendingRead
	// skipped is set if a client's read has withheld a heartbeat from learners since their last one.
	skipped bool
}

// observe notes the heartbeats among a replica's outgoing messages. It does not block.
func (h *heartbeats) observe(messages []pb.Message) {
	for i := range messages {
		if m := &messages[i]; m.Type == pb.Heartbeat {
			h.sent(pendingRead{pb.SystemCtx{Low: m.Hint, High: m.HintHigh}, m.Term})
		}
	}
}

func (h *heartbeats) sent(read pendingRead) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if read.hint == (pb.SystemCtx{}) {
		h.pending, h.skipped = pendingRead{}, false
		return
	}
	if h.pending == (pendingRead{}) {
		select {
		case h.wake <- struct{}{}:
		default:
		}
	}
	h.pending, h.skipped = read, h.skipped || read.hint.High != ownRead
}

func (h *heartbeats) state() (pending pendingRead, skipped bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.pending, h.skipped
}

// end notes that a read is no longer pending.
func (h *heartbeats) end(read pendingRead) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.pending == read {
		h.pending, h.skipped = pendingRead{}, false
	}
}

// keepHeartbeats gives learners a heartbeat in every interval in which reads withheld it, until ctx is
// done. It is idle without reads, and sends nothing in a shard that has several voters and no learner.
func (r *Replica) keepHeartbeats(ctx context.Context) {
	interval := r.host.opts.Tick * time.Duration(r.host.opts.HeartbeatTicks)
	var members cachedMembers
	for {
		if pending, _ := r.heartbeats.state(); pending == (pendingRead{}) {
			select {
			case <-r.heartbeats.wake:
			case <-ctx.Done():
			}
		}
		if !pause.For(ctx, interval) {
			return
		}
		if err := r.restoreHeartbeats(ctx, &members); err != nil {
			r.log.Debug().Err(err).Msg("cannot send heartbeats to learners")
		}
	}
}

// restoreHeartbeats does one round of keepHeartbeats.
func (r *Replica) restoreHeartbeats(ctx context.Context, cache *cachedMembers) error {
	pending, skipped := r.heartbeats.state()
	if pending == (pendingRead{}) {
		return nil
	}
	if info, _ := r.Leadership(); info.Term > pending.term || info.Term == pending.term && info.Leader != r.id {
		r.heartbeats.end(pending) // Raft dropped it when the replica stepped down
		return nil
	}
	members, err := cache.get(ctx, r)
	switch {
	case err != nil:
		return err
	case len(members.raft.Nodes) == 1:
		return r.confirmAlone(ctx, pending)
	case skipped && len(members.raft.NonVotings) > 0:
		return r.beatLearners()
	}
	return nil
}

// beatLearners makes the leader send a heartbeat to all replicas, which it does for a ReadIndex with an
// empty context. Responses without a hint confirm no read. Periodic heartbeats repeat the last pending
// context, so a second ReadIndex follows, whose confirmation covers all earlier ones. Its context must
// be unique, or a late response could confirm a newer read.
func (r *Replica) beatLearners() error {
	return r.inject(pb.Message{Type: pb.ReadIndex}, pb.Message{Type: pb.ReadIndex, Hint: rand.Uint64() | 1, HintHigh: ownRead})
}

// confirmAlone confirms a read that was pending when the last other voter was removed. Nothing else
// would, so learners would get no heartbeat for the rest of the term.
func (r *Replica) confirmAlone(ctx context.Context, read pendingRead) error {
	// A ReadIndex that began later proves the leadership, even if the shard has gained a voter by now.
	if _, err := r.Members(ctx); err != nil {
		return err
	}
	err := r.inject(pb.Message{Type: pb.HeartbeatResp, Term: read.term, Hint: read.hint.Low, HintHigh: read.hint.High})
	if err == nil {
		r.heartbeats.end(read)
	}
	return err
}

// cachedMembers is a shard's membership, which is read again only after it has changed.
type cachedMembers struct {
	members Members
	// changed is the index of the last membership change that was applied before the read.
	changed uint64
}

func (c *cachedMembers) get(ctx context.Context, r *Replica) (Members, error) {
	info, known := r.shardInfo()
	if known && c.members.raft != nil && c.changed == info.ConfigChangeIndex {
		return c.members, nil
	}
	members, err := r.Members(ctx)
	if err == nil {
		c.members, c.changed = members, info.ConfigChangeIndex
	}
	return members, err
}
