package peers

import (
	"context"
	"maps"
	"testing"
	"time"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

func TestStatusTable(t *testing.T) {
	pool := NewPool(t.Context(), &Client{}, nil)
	for _, name := range []string{"a", "b", "c"} {
		running, stop := context.WithCancel(t.Context())
		defer stop()
		pool.peers[name] = &Peer{name: name, running: running, stop: stop}
	}
	a, b, c, now := pool.Get("a"), pool.Get("b"), pool.Get("c"), time.Now()
	hear := func(from *Peer, age time.Duration, applied uint64) {
		pool.record(from, NodeStatus{from.name, &peerv1.StatusResponse{Shards: []*peerv1.ShardStatus{{ShardId: 2, AppliedIndex: applied}}}, now.Add(-age)})
	}
	changed := pool.Changed()
	hear(c, 2*ReportLasts, 1)
	<-changed
	hear(a, 0, 7)
	hear(a, time.Millisecond, 6) // a late response
	hear(b, 0, 5)
	pool.RemovePeer("b")
	hear(b, 0, 5)
	if got := pool.Progress(2); !maps.Equal(got, map[string]uint64{"a": 7}) {
		t.Errorf("the current reports are %v", got)
	}
	if pool.Reports().Of("c").Status == nil {
		t.Error("the last status of a silent node is gone")
	}
}
