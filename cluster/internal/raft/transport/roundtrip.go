package transport

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"github.com/conclavehq/conclave/internal/net/pipelining"
	"github.com/conclavehq/conclave/internal/stats"
)

const (
	// sampleEvery is the least time between two samples of one follower.
	sampleEvery = 20 * time.Millisecond
	// sampleTimeout is when a heartbeat counts as lost, and its follower as unreachable.
	sampleTimeout = time.Second
)

// roundTrips measures the network between a leader and its followers by timing Raft's heartbeats. A
// follower of any version echoes a heartbeat's hint, and the leader ignores one whose low word is 0.
// The zero value is ready. It is safe for concurrent use.
type roundTrips struct {
	// quorum is the round trip to the median of the followers that respond.
	quorum atomic.Int64

	mu        sync.Mutex // protects what follows
	followers map[link]*follower
	marks     uint64
}

// link names a follower.
type link struct{ shard, replica uint64 }

type follower struct {
	roundTrip pipelining.RoundTrip
	// last is the hint of the last heartbeat, and timed that of the one that was sent at sent.
	last, timed    pb.SystemCtx
	sent, answered time.Time
}

// sending may start to time the heartbeats among messages, and gives them a hint for that.
func (r *roundTrips) sending(messages []pb.Message) {
	for i := range messages {
		if messages[i].Type == pb.Heartbeat {
			r.heartbeat(&messages[i], time.Now())
		}
	}
}

func (r *roundTrips) heartbeat(m *pb.Message, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.followers[link{m.ShardID, m.To}]
	if f == nil {
		if f = new(follower); r.followers == nil {
			r.followers = make(map[link]*follower)
		}
		r.followers[link{m.ShardID, m.To}] = f
	}
	// The hint of a pending ReadIndex is repeated, and the response might be to an earlier heartbeat.
	repeated := m.Hint != 0 && m.Hint == f.last.Low
	f.last = pb.SystemCtx{Low: m.Hint, High: m.HintHigh}
	wait := sampleEvery
	if f.answered.Before(f.sent) {
		wait = sampleTimeout
	}
	if repeated || now.Sub(f.sent) < wait {
		return
	}
	if m.Hint == 0 {
		r.marks++
		m.HintHigh = r.marks
	}
	f.timed, f.sent = pb.SystemCtx{Low: m.Hint, High: m.HintHigh}, now
}

// received takes the samples from the heartbeat responses among messages, and also adds them to samples.
func (r *roundTrips) received(messages []pb.Message, samples *stats.Durations) {
	for i := range messages {
		if messages[i].Type != pb.HeartbeatResp {
			continue
		}
		if sample, ok := r.response(&messages[i], time.Now()); ok {
			samples.Observe(sample)
		}
	}
}

func (r *roundTrips) response(m *pb.Message, now time.Time) (sample time.Duration, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.followers[link{m.ShardID, m.From}]
	if f == nil || f.timed != (pb.SystemCtx{Low: m.Hint, High: m.HintHigh}) || !f.answered.Before(f.sent) {
		return 0, false
	}
	f.answered, sample = now, now.Sub(f.sent)
	f.roundTrip.Observe(now, sample)

	shortest := make(map[uint64]time.Duration) // by replica; all shards share a connection
	for l, f := range r.followers {
		known, ok := shortest[l.replica]
		switch {
		case now.Sub(f.sent) > 2*sampleTimeout:
			delete(r.followers, l) // this node no longer leads it
		case now.Sub(f.answered) < sampleTimeout && (!ok || f.roundTrip.Estimate() < known):
			shortest[l.replica] = f.roundTrip.Estimate()
		}
	}
	var trips []time.Duration
	for _, trip := range shortest {
		trips = append(trips, trip)
	}
	if slices.Sort(trips); len(trips) > 0 {
		r.quorum.Store(int64(trips[(len(trips)-1)/2]))
	}
	return sample, true
}
