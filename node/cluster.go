package node

import (
	"fmt"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/secure"
	"github.com/conclavehq/conclave/internal/version"
	"github.com/conclavehq/conclave/node/internal/connlimit"
	"github.com/conclavehq/conclave/statemachine"
	"github.com/conclavehq/conclave/statemachine/store"
)

// clusterConfig converts the settings for the cluster.
func clusterConfig(opts Options, peers []socket, n *Node) (cluster.Config, error) {
	settings := opts.Settings
	dir, err := settings.Dir()
	if err != nil {
		return cluster.Config{}, err
	}
	members, err := settings.Members()
	if err != nil {
		return cluster.Config{}, err
	}
	secured, err := openSecure(opts, secure.Peers)
	if err != nil {
		return cluster.Config{}, err
	}
	if settings.TLS.PeerAutoTLS && defaultToken(settings.InitialClusterToken) {
		opts.Log.Warn().Msg("--peer-auto-tls encrypts peer traffic, but the default --initial-cluster-token is public, so anyone can impersonate a node: set a secret token")
	}
	_, peerConnections := connlimit.Limits()
	clients := advertised(opts, n)
	cfg := cluster.Config{
		Name:             settings.Name,
		Dir:              dir,
		WALDir:           settings.WALDir,
		Secure:           secured,
		AdvertisePeerURL: settings.InitialAdvertisePeerURLs,
		ClientURLs:       clients,
		EtcdURLs:         advertisedEtcd(n.EtcdURLs(), clients),
		JoinExisting:     settings.InitialClusterState == "existing",
		ForceNewCluster:  settings.ForceNewCluster,
		ClusterToken:     settings.InitialClusterToken,
		DataShards:       settings.DataShards,
		Version:          version.Version,
		Clock:            opts.Clock,
		NewMachine:       newMachine(n.cache, recentBytes/(opts.Settings.DataShards+1), opts.Log),
		SnapshotEntries:  settings.SnapshotCount,

		CompactionOverhead: settings.SnapshotCatchupEntries,
		PeerConnections:    peerConnections,
		Quota:              settings.QuotaBackendBytes,
		HistoryBounded:     settings.Retention() != config.Retention{},
		LeastRoom:          settings.LeastRoom(),
		Fatal:              n.fail,
		Log:                opts.Log,
	}
	for _, s := range peers {
		cfg.PeerListeners = append(cfg.PeerListeners, s.Listener)
		cfg.PlainPeers = s.Plain
	}
	for _, m := range members {
		cfg.InitialCluster = append(cfg.InitialCluster, cluster.Peer{Name: m.Name, URL: m.URL})
	}
	setRaftTime(&cfg, settings)
	setBootstrap(&cfg, opts)
	return cfg, nil
}

// setRaftTime sets the ticks. A node that starts alone ticks slowly, because each tick wakes
// up every shard. It keeps the same times, since other nodes may join it.
func setRaftTime(cfg *cluster.Config, settings config.Server) {
	cfg.HeartbeatTicks = 5
	if len(cfg.InitialCluster) == 1 {
		cfg.HeartbeatTicks = 1
	}
	cfg.Tick = settings.Heartbeat() / time.Duration(cfg.HeartbeatTicks)
	cfg.ElectionTicks = uint64(settings.Election() / cfg.Tick)
}

// advertised returns the client URLs for others: those of the settings or, if the node
// was given listeners, their addresses.
func advertised(opts Options, n *Node) []string {
	urls := n.urls
	if opts.ClientListeners == nil {
		urls = config.URLs(opts.Settings.AdvertiseClientURLs)
	}
	return config.Reachable(urls, opts.Settings.InitialAdvertisePeerURLs)
}

// advertisedEtcd returns the URLs for others of the port for etcd's clients, given those of
// the listeners and the advertised client URLs. There are none if only this machine reaches
// that port, but others the client port: clients elsewhere would be sent to their own
// machine.
func advertisedEtcd(urls, clients []string) []string {
	if len(urls) == 0 || len(clients) == 0 {
		return urls
	}
	if urls = config.Reachable(urls, clients[0]); slices.ContainsFunc(clients, config.Remote) {
		urls = slices.DeleteFunc(urls, func(u string) bool { return !config.Remote(u) })
	}
	return urls
}

// newMachine makes replicas that share a cache. A failed write or fsync, or damaged
// data, ends the process at once (promise S3): even a graceful stop would build on data
// that may be missing.
func newMachine(cache *store.Cache, recent int, log zerolog.Logger) func(cluster.MachineConfig) cluster.Machine {
	return func(c cluster.MachineConfig) cluster.Machine {
		return statemachine.New(statemachine.Config{
			Shard:     c.Shard,
			Replica:   c.Replica,
			Dir:       c.Dir,
			Existing:  c.Existing,
			SyncEvery: c.SyncEvery,
			SyncBytes: c.SyncBytes,
			Results:   c.Results,
			Log:       c.Log,
			Store: store.Options{
				Cache:       cache,
				RecentBytes: recent,
				Log:         c.Log,
				Fatal: func(reason string) {
					log.Fatal().Uint64("shard", c.Shard).Str("dir", c.Dir).
						Msg(fmt.Sprintf("the state on disk is unreliable: %s; exiting", reason))
				},
			},
		})
	}
}
