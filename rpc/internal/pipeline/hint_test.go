package pipeline

import (
	"slices"
	"testing"
	"time"
)

// follower is a node with a replica of shard 2, and none of shard 3.
type follower struct{ Cluster }

func (follower) LeaderURLs(uint64) []string { return []string{"leader"} }

func TestOnlyFrequentWritersAreReferredToTheLeader(t *testing.T) {
	p := &pipe{Server: &Server{Config: Config{Cluster: follower{}, ReadHint: func(shard uint64) []string {
		return map[uint64][]string{3: {"replica"}}[shard]
	}}}}
	now := time.Now()
	for i, step := range []struct {
		after   time.Duration
		shard   uint64
		changes int
		want    []string
	}{
		{0, 2, frequentWrites - 1, nil},
		{time.Second, 2, 1, nil},
		{0, 3, 1, []string{"replica"}},
		{time.Second - 1, 2, frequentWrites - 2, []string{"leader"}},
		{1, 2, 1, nil},
	} {
		now = now.Add(step.after)
		if got := p.writeHint(step.shard, now, step.changes); !slices.Equal(got, step.want) {
			t.Errorf("step %d: got %v, want %v", i, got, step.want)
		}
	}
}
