package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/security/secure"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// Config is the configuration of a node.
type Config struct {
	// Name is this node's name; it must be one of InitialCluster.
	Name string

	// Dir is the data directory. It is created if it does not exist.
	Dir string

	// Zone is this node's failure domain. Placement spreads the replicas of a shard over zones.
	Zone string
	// WALDir is a directory for the Raft log, on a disk of its own. Empty means that the log is
	// in Dir.
	WALDir string

	// PeerListeners accept connections from other nodes. The cluster owns them and
	// closes them, even if Start fails. Required.
	PeerListeners []net.Listener

	// PeerConnections limits the connections to PeerListeners. Zero means 1,000.
	PeerConnections int

	// ClientTLS is the TLS of the client ports, or nil. The node only reports when it expires.
	ClientTLS *secure.Port
	// Secure is the TLS for https URLs of nodes, nil if none has one. PlainPeers lets nodes
	// without TLS connect as well, while a cluster moves to it.
	Secure     *secure.Port
	PlainPeers bool

	// AdvertisePeerURL is the URL at which other nodes reach this one. It defaults to
	// the URL of Name in InitialCluster.
	AdvertisePeerURL string

	// ClientURLs are the URLs at which clients reach this node. The other nodes learn
	// them.
	ClientURLs []string

	// EtcdURLs are the URLs of the port for etcd's clients. Empty means that they use
	// ClientURLs.
	EtcdURLs []string
	// EtcdNamespace is the namespace of those clients. The node warns if another one has a different one.
	EtcdNamespace string

	// InitialCluster lists the members that a new cluster begins with, including this node.
	// The set of names is part of the cluster's identity. Once the data directory has one,
	// only the addresses are used, for nodes that do not respond at their known one. Empty
	// means a cluster of this node alone.
	InitialCluster []api.Peer

	// JoinExisting makes a node with an empty data directory join a running cluster, which
	// must have a place for it: see AddMember and ReplaceMember. It has no effect if the
	// directory already has an identity.
	JoinExisting bool

	// ForceNewCluster makes a cluster of this node alone from the data that it has, after the
	// quorum was lost permanently. It applies once, until a start without it.
	ForceNewCluster bool
	// AcceptDataLoss lets ForceNewCluster use a node whose log is damaged, or behind that of a reachable peer.
	AcceptDataLoss bool

	// ClusterToken distinguishes clusters whose members have the same names. Empty
	// means "conclave". It only applies to an empty data directory.
	ClusterToken string

	// TokenChanged, if not nil, is called with the token of the data directory if that is not
	// ClusterToken. If it returns an error, the node does not start.
	TokenChanged func(stored string) error

	// FoundingDelay is how long a node with an empty data directory and no other configured member
	// waits before it founds a cluster. If it has lost its disk, its peers tell it in that time.
	FoundingDelay time.Duration

	// DataShards is the number of shards for namespaces. Zero means 2. It is fixed when
	// the cluster is created.
	DataShards int

	// Version is this binary's version. The other nodes learn it.
	Version string

	// FinalizeAfter is how long this node must have run its version before an upgrade is finalized
	// automatically. Zero or less disables that for the whole cluster.
	FinalizeAfter time.Duration
	// JournalRetention is how long the node keeps who had each lock, term, instance and partition; 0 is not at all.
	JournalRetention time.Duration

	// NewMachine returns the state machine of a replica, not yet opened. Required.
	NewMachine func(MachineConfig) Machine

	// Tick is Raft's unit of time. Zero means 20 ms. Heartbeats go out every
	// HeartbeatTicks (zero: 5) and an election begins when none arrived for
	// ElectionTicks to twice that (zero: 50; at least 10 heartbeats).
	Tick           time.Duration
	HeartbeatTicks uint64
	ElectionTicks  uint64

	// SnapshotEntries is the number of log entries after which a replica makes its
	// state durable and removes all but the last CompactionOverhead entries, and those
	// that another replica still needs. Zero means 20,000 and 5,000.
	SnapshotEntries    uint64
	CompactionOverhead uint64
	// SnapshotBytes is the size of log entries after which the same happens, however few they
	// are: a node that starts reads all that it has. Zero means 256 MiB. With more than two data
	// replicas, the logs of all shards together are limited to four times that.
	SnapshotBytes int64

	// SnapshotBytesPerSecond limits the total rate of the snapshots that this node
	// sends, so that replicas that catch up leave bandwidth for commits. Zero means 64
	// MiB; negative means no limit.
	SnapshotBytesPerSecond int64

	// MaxQueuedOps and MaxQueuedBytes limit the commands that wait for a shard's
	// leader to log them; one more gets ErrOverloaded. Zero means 50,000 and
	// 64 MiB.
	MaxQueuedOps   int
	MaxQueuedBytes int

	// RaftMemory sizes the buffers of the Raft engine. The zero value has the largest sizes.
	RaftMemory RaftMemory

	// StateMemory is how many bytes of state this node may keep in memory. If any node has more,
	// the cluster rejects writes that add to it. Zero means no limit.
	StateMemory int64

	// Clock is one that tests can move; nil is the machine's.
	Clock *Clock

	// LeastDiskSpace returns how many bytes must stay free on the disk of Dir, given its
	// total size. If any node has less, the cluster rejects writes that make its state
	// larger. If nil, this node does not watch its disk.
	LeastDiskSpace func(total int64) int64

	// Quota is how large the state may be on this node's disk; with more, the cluster
	// rejects writes as if the disk were nearly full. Zero or less means no limit. It needs
	// LeastDiskSpace.
	Quota int64

	// HistoryBounded is set if the key history has a short retention. The node then
	// reports a large history from 1 GiB instead of 64 MiB.
	HistoryBounded bool
	// RetentionIsSet is set if that retention also applies to the namespaces from before there was a default.
	RetentionIsSet bool
	// KeepHistory exempts the namespaces that this node creates from the default retention, also after a change of its settings.
	KeepHistory bool
	// OpenPorts is reported to the other members; it may be nil.
	OpenPorts *peerv1.OpenPorts
	// RejectsClients is reported too, unless it is nil. It tells whether the node has recently had no room for a client.
	RejectsClients func() bool
	// CheckAuthenticated, unless it is nil, can reject the start if this node's data has authentication
	// enabled. It is called before the peer port serves any data.
	CheckAuthenticated func() error

	// DiskSpace returns the free and total bytes of a directory's disk. Nil asks the
	// operating system.
	DiskSpace func(dir string) (free, total int64, err error)

	// Dial opens connections to other nodes' peer ports, without TLS. Nil dials TCP. Tests
	// use it to partition the network.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// ScrubInterval is the pause between two checks of this node's files and of the replicas' hashes. Default: none.
	ScrubInterval time.Duration
	// Rebuilding, if set, is called by Start before it waits for other nodes to rebuild damaged data, or because its cluster was replaced.
	Rebuilding func()

	// Fatal is called once if this node must stop, because its data does not match the
	// cluster's records. It should report the error and call Stop from another
	// goroutine. Required.
	Fatal func(error)

	// Log receives messages for the operator.
	Log zerolog.Logger
}

const defaultDataShards = 2

// withDefaults fills in zero fields and returns an error if the configuration is
// invalid.
func (c Config) withDefaults() (Config, error) {
	if c.NewMachine == nil || c.Fatal == nil {
		return c, errors.New("cluster: Config.NewMachine and Config.Fatal are required")
	}
	if c.Rebuilding == nil {
		c.Rebuilding = func() {}
	}
	if c.Dir == "" {
		return c, errors.New("a data directory is required")
	}
	c.ClusterToken = cmp.Or(c.ClusterToken, "conclave")
	c.DataShards = cmp.Or(c.DataShards, defaultDataShards)
	c.Tick = cmp.Or(c.Tick, 20*time.Millisecond)
	c.HeartbeatTicks = cmp.Or(c.HeartbeatTicks, 5)
	c.ElectionTicks = cmp.Or(c.ElectionTicks, 10*c.HeartbeatTicks)
	c.SnapshotEntries = cmp.Or(c.SnapshotEntries, 20_000)
	c.CompactionOverhead = cmp.Or(c.CompactionOverhead, 5_000)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, 256<<20)
	c.SnapshotBytesPerSecond = cmp.Or(c.SnapshotBytesPerSecond, 64<<20)
	c.MaxQueuedOps = cmp.Or(c.MaxQueuedOps, 50_000)
	c.MaxQueuedBytes = cmp.Or(c.MaxQueuedBytes, 64<<20)
	if c.DiskSpace == nil {
		c.DiskSpace = fileutil.DiskSpace
	}
	if c.DataShards < 1 || c.DataShards > datadir.MaxDataShards {
		return c, fmt.Errorf("the number of data shards must be 1 to %d, not %d", datadir.MaxDataShards, c.DataShards)
	}
	if len(c.InitialCluster) == 0 {
		c.InitialCluster = []api.Peer{{Name: c.Name, URL: c.AdvertisePeerURL}}
	}
	if c.Tick < time.Millisecond || c.ElectionTicks < 10*c.HeartbeatTicks {
		return c, errors.New("the heartbeat interval must be at least 1ms, and the election timeout at least ten heartbeat intervals")
	}
	return c, c.checkMembers()
}

func (c *Config) checkMembers() error {
	seen := make(map[string]bool)
	for _, p := range c.InitialCluster {
		if p.Name == "" || len(p.Name) > 255 {
			return fmt.Errorf("a member name must be 1 to 255 bytes long, but %q has %d", p.Name, len(p.Name))
		}
		if seen[p.Name] {
			return fmt.Errorf("the initial cluster lists %q twice", p.Name)
		}
		seen[p.Name] = true
		if p.Name == c.Name {
			c.AdvertisePeerURL = cmp.Or(c.AdvertisePeerURL, p.URL)
		}
	}
	if !seen[c.Name] {
		return fmt.Errorf("this node's name %q is not in the initial cluster", c.Name)
	}
	if len(c.InitialCluster) > 1 || c.AdvertisePeerURL != "" {
		if _, err := api.PeerAddress(c.AdvertisePeerURL); err != nil {
			return err
		}
	}
	for _, p := range c.InitialCluster {
		if p.Name == c.Name {
			continue
		}
		if _, err := api.PeerAddress(p.URL); err != nil {
			return err
		}
	}
	return nil
}

func (c *Config) closeListeners() {
	for _, ln := range c.PeerListeners {
		_ = ln.Close()
	}
}
