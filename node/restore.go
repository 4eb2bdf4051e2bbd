package node

import (
	"context"
	"io"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/version"
)

// Restore makes the data directory of a node of a new cluster from a backup of a whole
// cluster. It is called for each node, with the same backup, members and token.
func Restore(ctx context.Context, settings config.Server, log zerolog.Logger, backup io.ReadSeeker) error {
	return Offline(settings, log, func(cfg cluster.Config) error { return cluster.Restore(ctx, cfg, backup) })
}

// Rescue writes a backup from the data directories of stopped nodes.
func Rescue(ctx context.Context, log zerolog.Logger, req cluster.RescueRequest, out io.Writer) error {
	settings := config.Default()
	buffers := &buffers{budget: settings.Memory(), log: log}
	defer buffers.close()
	cfg := cluster.Config{Version: version.Version, Log: log}
	buffers.configure(&cfg)
	return cluster.Rescue(ctx, cfg, req, out)
}

// Offline calls prepare with the configuration of a node that does not run.
func Offline(settings config.Server, log zerolog.Logger, prepare func(cluster.Config) error) error {
	members, err := settings.Members()
	if err != nil {
		return err
	}
	dir, err := settings.Dir()
	if err != nil {
		return err
	}
	buffers := &buffers{budget: settings.Memory(), log: log}
	defer buffers.close()
	cfg := cluster.Config{
		Name:             settings.Name,
		Dir:              dir,
		AdvertisePeerURL: settings.InitialAdvertisePeerURLs,
		ClusterToken:     settings.InitialClusterToken,
		Fatal:            func(error) {}, // no node runs
		Log:              log,
	}
	for _, m := range members {
		cfg.InitialCluster = append(cfg.InitialCluster, api.Peer{Name: m.Name, URL: m.URL})
	}
	buffers.configure(&cfg)
	setRaftTime(&cfg, settings)
	return prepare(cfg)
}
