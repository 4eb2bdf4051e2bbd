package node

import (
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/security/secure"
	"github.com/conclavehq/conclave/internal/version"
	"github.com/conclavehq/conclave/node/internal/connlimit"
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
	_, peerConnections := connlimit.Limits()
	clients := advertised(opts, n)
	cfg := cluster.Config{
		Name:             settings.Name,
		Zone:             settings.Zone,
		Dir:              dir,
		WALDir:           settings.WALDir,
		Secure:           secured,
		ClientTLS:        n.secure,
		AdvertisePeerURL: settings.InitialAdvertisePeerURLs,
		ClientURLs:       clients,
		EtcdURLs:         advertisedEtcd(n.EtcdURLs(), clients),
		EtcdNamespace:    settings.EtcdNamespace,
		JoinExisting:     settings.InitialClusterState == "existing",
		ForceNewCluster:  settings.ForceNewCluster,
		AcceptDataLoss:   settings.AcceptDataLoss,
		ClusterToken:     settings.InitialClusterToken,
		DataShards:       settings.DataShards,
		Version:          version.Version,
		FinalizeAfter:    settings.FinalizeAfter,
		JournalRetention: settings.JournalRetention,
		Clock:            opts.Clock,
		SnapshotEntries:  settings.SnapshotCount,

		CompactionOverhead: settings.SnapshotCatchupEntries,
		PeerConnections:    peerConnections,
		Quota:              settings.QuotaBackendBytes,
		HistoryBounded:     settings.Retention().For > 0 && settings.Retention().For <= compactEvery,
		RetentionIsSet:     settings.RetentionIsSet,
		LeastDiskSpace:     settings.LeastRoom(),
		ScrubInterval:      settings.ScrubInterval(),
		KeepHistory:        settings.Retention() == config.Retention{},
		OpenPorts:          n.open.OpenPorts,
		RejectsClients:     n.clients.Rejecting,
		CheckAuthenticated: func() error { return n.open.check(true) },
		Fatal:              n.fail,
		Log:                opts.Log,
	}
	for _, s := range peers {
		cfg.PeerListeners = append(cfg.PeerListeners, s.Listener)
		cfg.PlainPeers = s.Plain
	}
	for _, m := range members {
		cfg.InitialCluster = append(cfg.InitialCluster, api.Peer{Name: m.Name, URL: m.URL})
	}
	n.buffers.configure(&cfg)
	setRaftTime(&cfg, settings)
	setBootstrap(&cfg, opts)
	return cfg, nil
}

// maxTick keeps Raft's unit of time well below the timeouts of reads and membership changes, which Dragonboat
// rounds down to ticks.
const maxTick = 100 * time.Millisecond

// setRaftTime sets as few ticks per heartbeat interval as possible, because each one wakes up every shard.
func setRaftTime(cfg *cluster.Config, settings config.Server) {
	ticks := (settings.Heartbeat() + maxTick - 1) / maxTick
	cfg.Tick, cfg.HeartbeatTicks = settings.Heartbeat()/ticks, uint64(ticks)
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
