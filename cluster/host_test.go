package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/transport"
)

// close cancels a request in progress, keeps the NodeHost open until the request has returned,
// and rejects later calls.
func TestHostClosesAfterItsCalls(t *testing.T) {
	setEngineLog(zerolog.Nop())
	config := hostConfig(&Config{Tick: 5 * time.Millisecond, AdvertisePeerURL: "http://127.0.0.1:1"},
		&identity{ClusterID: 1, Name: "a", Generation: 1}, t.TempDir())
	config.Expert.TransportFactory, config.Expert.NodeRegistryFactory = quarantine{}, transport.NewRegistry()
	nodeHost, err := dragonboat.NewNodeHost(config)
	if err != nil {
		t.Fatal(err)
	}
	host, closed := newRaftHost(nodeHost), make(chan struct{})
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
		if _, err := nh.ReadIndex(systemShard, time.Second); !errors.Is(err, dragonboat.ErrShardNotFound) {
			t.Errorf("the NodeHost was closed during a call: %v", err)
		}
		return ctx.Err()
	})
	if !errors.Is(err, ErrStopped) {
		t.Errorf("the interrupted request returned %v, want ErrStopped", err)
	}
	<-closed
	if _, err := host.readIndex(systemShard); !errors.Is(err, ErrStopped) {
		t.Errorf("a call after close returned %v, want ErrStopped", err)
	}
}

// RemoveOwnReplica proposes the removal of this node's replica of the system shard. A leader
// is certain to apply it; a follower may never learn that it was committed.
func RemoveOwnReplica(ctx context.Context, c *Cluster) error {
	members, err := c.membership(ctx, systemShard)
	if err != nil {
		return err
	}
	return c.raft.do(func(nh *dragonboat.NodeHost) error {
		_, err := nh.RequestDeleteReplica(systemShard, c.id.ReplicaID, members.ConfigChangeID, time.Minute)
		return err
	})
}
