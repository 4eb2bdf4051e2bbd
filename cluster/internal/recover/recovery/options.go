package recovery

import (
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
)

// Options is the part of a node's configuration that recovery needs. Fields without a comment are
// those of cluster.Config, with defaults.
type Options struct {
	Name             string
	Dir              datadir.Dir
	WALDir           string
	AdvertisePeerURL string
	InitialCluster   []api.Peer
	ClusterToken     string
	DataShards       int
	ForceNewCluster  bool
	AcceptDataLoss   bool
	Tick             time.Duration
	NewMachine       func(replica.MachineConfig) replica.Machine
	// Stat returns the free and total bytes of a directory's disk.
	Stat func(dir string) (free, total int64, err error)
	// Network reaches the other founders.
	Network peers.Network
	Log     zerolog.Logger
}

// NewIdentity returns the identity that a node has as a founder of a new, empty cluster.
func (o *Options) NewIdentity() datadir.Identity {
	id := datadir.NewIdentity(o.Name, o.ClusterToken, o.InitialCluster, o.DataShards)
	id.Forced = o.ForceNewCluster // there is no data yet that the flag could recover
	return id
}

// configuredURL returns the peer URL that the configuration has for a node, or "".
func (o *Options) configuredURL(name string) string {
	for _, p := range o.InitialCluster {
		if p.Name == name {
			return p.URL
		}
	}
	return ""
}
