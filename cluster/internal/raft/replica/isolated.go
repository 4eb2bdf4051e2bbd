package replica

import (
	"context"
	"errors"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/raftdb"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
)

// Isolated is the Raft log of a stopped node. It has no transport, so no other node can change it.
type Isolated struct {
	*dragonboat.NodeHost
	dir   datadir.Dir
	store raftio.ILogDB
}

// OpenIsolated opens the Raft log of a stopped node for reading.
func OpenIsolated(dir datadir.Dir, id datadir.Identity, peerURL string, tick time.Duration) (_ *Isolated, err error) {
	i := &Isolated{dir: dir}
	i.NodeHost, err = openHost(dir, func() (*dragonboat.NodeHost, error) {
		config := HostConfig(dir, id, peerURL, tick)
		config.Expert.LogDBFactory = raftdb.Factory{Opened: &i.store}
		config.Expert.TransportFactory, config.Expert.NodeRegistryFactory = isolated{}, transport.NewRegistry()
		return dragonboat.NewNodeHost(config)
	})
	if err != nil {
		return nil, err
	}
	return i, nil
}

// isolated is a transport without connections. Raft can be opened with it to read a log
// that must not change.
type isolated struct{}

var errIsolated = errors.New("the Raft log is open without a transport")

// Create implements Dragonboat's factory of transports.
func (q isolated) Create(config.NodeHostConfig, raftio.MessageHandler, raftio.ChunkHandler) raftio.ITransport {
	return q
}

// Validate accepts all addresses, because none is used.
func (isolated) Validate(string) bool { return true }

// Name implements Dragonboat's transport.
func (isolated) Name() string { return "isolated" }

// Start does nothing.
func (isolated) Start() error { return nil }

// Close does nothing.
func (isolated) Close() error { return nil }

// GetConnection always fails.
func (isolated) GetConnection(context.Context, string) (raftio.IConnection, error) {
	return nil, errIsolated
}

// GetSnapshotConnection always fails.
func (isolated) GetSnapshotConnection(context.Context, string) (raftio.ISnapshotConnection, error) {
	return nil, errIsolated
}
