package pipeline

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/rpc/internal/edge"
)

// follower is a node with a replica of shard 2, and none of shard 3.
type follower struct{ Cluster }

func (follower) LeaderURLs(uint64) []string { return []string{"leader"} }

func TestWhichWritersAreReferredToTheLeader(t *testing.T) {
	for name, c := range map[string]struct {
		shard       uint64
		writes      int
		pause, take time.Duration
		slow        bool
		want        []string
	}{
		"a few writes":         {shard: 2, writes: frequentWrites - 1},
		"renewals":             {shard: 2, writes: 100, pause: writePause},
		"frequent writes":      {shard: 2, writes: frequentWrites, pause: writePause - 1, want: []string{"leader"}},
		"a distant leader":     {shard: 2, writes: frequentWrites, take: time.Second, want: []string{"leader"}},
		"a slow node":          {shard: 2, writes: 1, pause: time.Minute, slow: true, want: []string{"leader"}},
		"a node without state": {shard: 3, writes: 1, want: []string{"replica"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := edge.New(t.Context(), nil, nil, zerolog.Nop())
				if c.slow {
					e.StepAside(func() condition.Condition { return condition.SlowNetwork })
				}
				p := &pipe{Server: &Server{Config: Config{Cluster: follower{}, Edge: e, ReadHint: func(shard uint64) []string {
					return map[uint64][]string{3: {"replica"}}[shard]
				}}}}
				var got []string
				for range c.writes {
					<-time.After(c.pause)
					began := time.Now()
					<-time.After(c.take)
					got = p.writeHint(c.shard, began, 1)
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("got %v, want %v", got, c.want)
				}
			})
		})
	}
}
