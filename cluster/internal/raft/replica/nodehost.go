package replica

import (
	"context"
	"sync"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/cluster/api"
)

// raftHost guards the NodeHost against concurrent use and Close. Dragonboat's methods check
// that it is open and then use fields that Close sets to nil, and requests can arrive at any
// time during a shutdown. All access goes through withHost.
type raftHost struct {
	// closing is done once close has been called.
	closing context.Context
	cancel  context.CancelFunc

	mu       sync.RWMutex // held for reading during each use of nodeHost
	nodeHost *dragonboat.NodeHost
}

func newRaftHost(nodeHost *dragonboat.NodeHost) *raftHost {
	h := &raftHost{nodeHost: nodeHost}
	h.closing, h.cancel = context.WithCancel(context.Background())
	return h
}

// withHost calls use while the NodeHost is open, or returns ErrStopped. use must not wait
// for other nodes, nor call withHost.
func withHost[T any](h *raftHost, use func(*dragonboat.NodeHost) (T, error)) (T, error) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.nodeHost == nil {
		var zero T
		return zero, api.ErrStopped
	}
	return use(h.nodeHost)
}

// do is withHost for a call without a result.
func (h *raftHost) do(use func(*dragonboat.NodeHost) error) error {
	_, err := withHost(h, func(nh *dragonboat.NodeHost) (struct{}, error) { return struct{}{}, use(nh) })
	return err
}

// await is do for a request that may block: close cancels its context.
func (h *raftHost) await(ctx context.Context, request func(context.Context, *dragonboat.NodeHost) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.closing, cancel)()
	err := h.do(func(nh *dragonboat.NodeHost) error { return request(ctx, nh) })
	if err != nil && h.closing.Err() != nil {
		return api.ErrStopped
	}
	return err
}

// readIndex starts a ReadIndex request for a shard.
func (h *raftHost) readIndex(shard uint64) (*dragonboat.RequestState, error) {
	return withHost(h, func(nh *dragonboat.NodeHost) (*dragonboat.RequestState, error) {
		return nh.ReadIndex(shard, readTimeout)
	})
}

// close waits for the calls in progress and closes the NodeHost. It does not hold the lock
// meanwhile, because Close waits for callbacks that may call withHost.
func (h *raftHost) close() {
	h.cancel()
	h.mu.Lock()
	nodeHost := h.nodeHost
	h.nodeHost = nil
	h.mu.Unlock()
	nodeHost.Close()
}
