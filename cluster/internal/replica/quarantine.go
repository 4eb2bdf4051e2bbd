package replica

import (
	"context"
	"errors"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"

	"github.com/conclavehq/conclave/cluster/internal/datadir"
	"github.com/conclavehq/conclave/cluster/transport"
)

// OpenIsolated opens the Raft log of a stopped node without a transport, so that it can be read
// and no other node can change it.
func OpenIsolated(dir datadir.Dir, id datadir.Identity, peerURL string, tick time.Duration) (*dragonboat.NodeHost, error) {
	return openHost(dir, func() (*dragonboat.NodeHost, error) {
		config := HostConfig(dir, id, peerURL, tick)
		config.Expert.TransportFactory, config.Expert.NodeRegistryFactory = quarantine{}, transport.NewRegistry()
		return dragonboat.NewNodeHost(config)
	})
}

// quarantine is a transport without connections. Raft can be opened with it to read a log
// that must not change.
type quarantine struct{}

var errQuarantine = errors.New("the Raft log is open without a transport")

// Create implements Dragonboat's factory of transports.
func (q quarantine) Create(config.NodeHostConfig, raftio.MessageHandler, raftio.ChunkHandler) raftio.ITransport {
	return q
}

// Validate accepts all addresses, because none is used.
func (quarantine) Validate(string) bool { return true }

// Name implements Dragonboat's transport.
func (quarantine) Name() string { return "quarantine" }

// Start does nothing.
func (quarantine) Start() error { return nil }

// Close does nothing.
func (quarantine) Close() error { return nil }

// GetConnection always fails.
func (quarantine) GetConnection(context.Context, string) (raftio.IConnection, error) {
	return nil, errQuarantine
}

// GetSnapshotConnection always fails.
func (quarantine) GetSnapshotConnection(context.Context, string) (raftio.ISnapshotConnection, error) {
	return nil, errQuarantine
}
