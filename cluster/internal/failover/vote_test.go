package failover

import (
	"slices"
	"testing"
	"time"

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
	}{
		"equal logs":            {three, responses{2: lost(5, 5, 9), 3: lost(5, 5, 9)}, []uint64{2}},
		"longer log":            {three, responses{2: lost(5, 5, 9), 3: lost(5, 5, 10)}, []uint64{3}},
		"later last term":       {three, responses{2: lost(5, 4, 99), 3: lost(5, 5, 9)}, []uint64{3}},
		"one still connected":   {three, responses{2: lost(5, 5, 9), 3: {}}, nil},
		"one has a new leader":  {three, responses{2: lost(5, 5, 9), 3: {Lost: true}}, nil},
		"terms differ":          {three, responses{2: lost(5, 5, 9), 3: lost(6, 5, 9)}, nil},
		"a learner is no voter": {three, responses{2: lost(5, 5, 9), 7: lost(5, 5, 8)}, nil},
		"two of five":           {five, responses{2: lost(5, 5, 9), 3: lost(5, 5, 9), 4: {}, 5: {}}, nil},
		"three of five":         {five, responses{2: lost(5, 5, 8), 4: lost(5, 5, 9), 5: lost(5, 5, 9)}, []uint64{4}},
		"one of five campaigns": {five, responses{2: lost(5, 5, 9), 3: lost(5, 5, 9), 4: lost(5, 5, 9), 5: lost(6, 5, 9)}, nil},
	} {
		var got []uint64
		for _, id := range c.voters {
			if term, ok := successor(shard, id, c.voters, c.responses); ok && term == 5 {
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

func TestCandidateCampaignsAgain(t *testing.T) {
	began := time.Unix(100, 0)
	for name, test := range map[string]struct {
		last  campaign
		term  uint64
		after time.Duration
		want  uint64 // 0: not now
	}{
		"first":                {campaign{}, 1, 0, 1},
		"ignored by Raft":      {campaign{5, began}, 5, 0, 5},
		"votes may still come": {campaign{5, began}, 6, leastPatience - 1, 0},
		"split vote":           {campaign{5, began}, 6, leastPatience, 7},
		"another's later term": {campaign{5, began}, 8, 0, 8},
	} {
		if term, ok := test.last.next(test.term, began.Add(test.after), leastPatience); ok != (test.want != 0) || ok && term != test.want {
			t.Errorf("%s: term %d, %t; want %d", name, term, ok, test.want)
		}
	}
}
