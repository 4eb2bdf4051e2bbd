package transport

import (
	"testing"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// beat sends a heartbeat to a replica, and returns its response.
func beat(r *roundTrips, to, hint uint64, now time.Time) *pb.Message {
	m := pb.Message{Type: pb.Heartbeat, ShardID: 2, To: to, Hint: hint, HintHigh: hint}
	r.heartbeat(&m, now)
	return &pb.Message{Type: pb.HeartbeatResp, ShardID: 2, From: to, Hint: m.Hint, HintHigh: m.HintHigh}
}

func TestRoundTripToQuorum(t *testing.T) {
	const ms = time.Millisecond
	for want, followers := range map[time.Duration][]time.Duration{
		2 * ms:  {30 * ms, 2 * ms},
		20 * ms: {30 * ms, ms, 20 * ms, 40 * ms},
	} {
		var r roundTrips
		now := time.Unix(100, 0)
		for i, trip := range followers {
			response := beat(&r, uint64(i+2), 0, now)
			if response.Hint != 0 {
				t.Fatal("the mark would confirm a ReadIndex")
			}
			r.response(response, now.Add(trip))
		}
		if got := time.Duration(r.quorum.Load()); got != want {
			t.Errorf("followers at %v: %v, want %v", followers, got, want)
		}

		// All but the first one stop responding.
		now = now.Add(3 * sampleTimeout / 2)
		if r.response(beat(&r, 2, 0, now), now.Add(followers[0])); time.Duration(r.quorum.Load()) != followers[0] {
			t.Errorf("only one follower responds: %v, want %v", time.Duration(r.quorum.Load()), followers[0])
		}
	}
}

// Heartbeats that confirm reads are timed too, unchanged, but not when they repeat a hint.
func TestRoundTripDuringReads(t *testing.T) {
	const trip = 50 * time.Millisecond
	var r roundTrips
	now := time.Unix(100, 0)
	first := beat(&r, 2, 7, now)
	second := beat(&r, 2, 8, now.Add(trip/2))
	if first.HintHigh != 7 || second.HintHigh != 8 {
		t.Fatalf("the hints were changed to %d and %d", first.HintHigh, second.HintHigh)
	}
	r.response(first, now.Add(trip))
	beat(&r, 2, 8, now.Add(trip+time.Millisecond))
	r.response(second, now.Add(trip*3/2))
	if got := time.Duration(r.quorum.Load()); got != trip {
		t.Errorf("%v, want %v", got, trip)
	}
}
