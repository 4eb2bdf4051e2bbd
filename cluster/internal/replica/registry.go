package replica

import (
	"errors"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"

	"github.com/conclavehq/conclave/cluster/transport"
	"github.com/conclavehq/conclave/internal/callstack"
)

var errSendsNoSnapshot = errors.New("a damaged replica sends no snapshot")

// hostRegistry keeps a damaged replica from beginning a snapshot. After a stream that fails, Dragonboat pauses
// the messages of all shards to that node, so repeated attempts would cost the intact shards their quorum.
type hostRegistry struct {
	*transport.Registry
	host *Host
}

// Create implements config.NodeRegistryFactory.
func (h hostRegistry) Create(id string, connections uint64, valid config.TargetValidator) (raftio.INodeRegistry, error) {
	_, err := h.Registry.Create(id, connections, valid)
	return h, err
}

// Resolve implements raftio.INodeRegistry.
func (h hostRegistry) Resolve(shard, replica uint64) (addr, connKey string, err error) {
	if r, ok := h.host.Replica(shard); ok && r.Damage() != nil && callstack.Has("/transport.(*Transport).getStreamSink") {
		return "", "", errSendsNoSnapshot
	}
	return h.Registry.Resolve(shard, replica)
}
