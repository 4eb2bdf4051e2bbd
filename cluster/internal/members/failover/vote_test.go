package failover

import (
	"slices"
	"testing"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

func TestSuccessor(t *testing.T) {
	const shard = 2
	lost := func(term, lastTerm, lastIndex uint64) *peerv1.PollResponse {
		return &peerv1.PollResponse{Lost: true, Positions: []*peerv1.LogPosition{
			{ShardId: 1, Term: 1}, {ShardId: shard, Term: term, LastTerm: lastTerm, LastIndex: lastIndex},
		}}
	}
	type responses = map[uint64]*peerv1.PollResponse
	three, five := []uint64{1, 2, 3}, []uint64{1, 2, 3, 4, 5}
	for name, c := range map[string]struct {
		voters    []uint64
		responses responses
		want      []uint64
		latest    uint64
	}{
		"equal logs":            {three, responses{2: lost(5, 5, 9), 3: lost(5, 5, 9)}, []uint64{2}, 5},
		"longer log":            {three, responses{2: lost(5, 5, 9), 3: lost(5, 5, 10)}, []uint64{3}, 5},
		"later last term":       {three, responses{2: lost(5, 4, 99), 3: lost(5, 5, 9)}, []uint64{3}, 5},
		"one still connected":   {three, responses{2: lost(5, 5, 9), 3: {}}, nil, 0},
		"one has a new leader":  {three, responses{2: lost(5, 5, 9), 3: {Lost: true}}, nil, 0},
		"terms differ":          {three, responses{2: lost(5, 5, 9), 3: lost(6, 5, 9)}, []uint64{2}, 6},
		"a learner is no voter": {three, responses{2: lost(5, 5, 9), 7: lost(5, 5, 8)}, nil, 0},
		"two of five":           {five, responses{2: lost(5, 5, 9), 3: lost(5, 5, 9), 4: {}, 5: {}}, nil, 0},
		"three of five":         {five, responses{2: lost(5, 5, 8), 4: lost(5, 5, 9), 5: lost(5, 5, 9)}, []uint64{4}, 5},
		"one of five campaigns": {five, responses{2: lost(5, 5, 9), 3: lost(5, 5, 9), 4: lost(5, 5, 9), 5: lost(6, 5, 9)}, []uint64{2}, 6},
	} {
		var got []uint64
		for _, id := range c.voters {
			if _, term, ok := successor(shard, id, c.voters, c.responses); ok && term == c.latest {
				got = append(got, id)
			} else if ok {
				t.Errorf("%s: replica %d campaigns after term %d", name, id, term)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v campaign, want %v", name, got, c.want)
		}
	}
}
