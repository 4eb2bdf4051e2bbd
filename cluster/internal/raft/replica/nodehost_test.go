package replica

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
)

// close cancels a request in progress, keeps the NodeHost open until the request has returned,
// and rejects later calls.
func TestHostClosesAfterItsCalls(t *testing.T) {
	SetEngineLog(zerolog.Nop())
	id := datadir.Identity{ClusterID: 1, Name: "a", Generation: 1}
	nodeHost, err := OpenIsolated(datadir.Dir(t.TempDir()), id, "http://127.0.0.1:1", 5*time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	host, closed := newRaftHost(nodeHost.NodeHost), make(chan struct{})
	err = host.await(t.Context(), func(ctx context.Context, nh *dragonboat.NodeHost) error {
		go func() {
			defer close(closed)
			host.close()
		}()
		<-ctx.Done()
		select {
		case <-closed:
		case <-time.After(100 * time.Millisecond):
		}
		if _, err := nh.ReadIndex(api.SystemShard, time.Second); !errors.Is(err, dragonboat.ErrShardNotFound) {
			t.Errorf("the NodeHost was closed during a call: %v", err)
		}
		return ctx.Err()
	})
	if !errors.Is(err, api.ErrStopped) {
		t.Errorf("the interrupted request returned %v, want ErrStopped", err)
	}
	<-closed
	if _, err := host.readIndex(api.SystemShard); !errors.Is(err, api.ErrStopped) {
		t.Errorf("a call after close returned %v, want ErrStopped", err)
	}
}
