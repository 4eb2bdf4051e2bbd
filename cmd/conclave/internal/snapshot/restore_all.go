package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/conversion"
	"github.com/conclavehq/conclave/internal/api/relays"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/etcd/boltfile"
	"github.com/conclavehq/conclave/internal/format/backup"
	"github.com/conclavehq/conclave/node"
)

// newNode holds the flags that describe a node restored from a backup. They have the same names as
// in the server and in etcdutl.
type newNode struct {
	dir, name, cluster, token, peerURL, memoryLimit string
}

func (n *newNode) flags(flags *pflag.FlagSet) {
	d := config.Default()
	flags.StringVar(&n.dir, "data-dir", "", "create this data directory from a cluster backup or an etcd snapshot")
	flags.StringVar(&n.name, "name", d.Name, "with --data-dir: the node's name")
	flags.StringVar(&n.cluster, "initial-cluster", "", "with --data-dir: all nodes of the new cluster, as NAME=URL,… (default: only this node)")
	flags.StringVar(&n.token, "initial-cluster-token", d.InitialClusterToken, "with --data-dir: token that identifies the new cluster")
	flags.StringVar(&n.peerURL, "initial-advertise-peer-urls", "", "with --data-dir: the node's peer URL (default: its URL in --initial-cluster)")
	flags.StringVar(&n.memoryLimit, "memory-limit", d.MemoryLimit, "with --data-dir: memory that the restore may use, as for the server")
}

// settings returns the flags as those of a server.
func (n *newNode) settings() (config.Server, error) {
	settings := config.Default()
	settings.DataDir, settings.Name, settings.InitialCluster = n.dir, n.name, n.cluster
	settings.InitialClusterToken, settings.InitialAdvertisePeerURLs = n.token, n.peerURL
	settings.MemoryLimit = n.memoryLimit
	for _, member := range strings.Split(n.cluster, ",") {
		if name, url, _ := strings.Cut(member, "="); name == n.name && n.peerURL == "" {
			settings.InitialAdvertisePeerURLs = url
		}
	}
	return settings, settings.Validate()
}

// restoreAll makes a data directory from a backup. It needs no cluster.
func restoreAll(ctx context.Context, a *cli.App, in *input, n newNode, made time.Time) error {
	settings, err := n.settings()
	if err != nil {
		return cli.AsUsage(err)
	}
	settings.Memory().TuneGC()
	failures := fatalLogger(a, "restored")
	log.SetOutput(node.StandardLog(failures))
	switch err := node.Restore(ctx, settings, failures, in); {
	case errors.Is(err, backup.ErrDamaged), errors.Is(err, backup.ErrVersion), errors.Is(err, errCiphertext):
		return notRestored(in.failed(err))
	case err != nil:
		return err
	}
	return printRestored(a, n, relays.ReplayAdvice(made))
}

// restoreEtcd makes a data directory from a snapshot in etcd's format.
func restoreEtcd(ctx context.Context, a *cli.App, in *input, n newNode) error {
	settings, err := n.settings()
	if err != nil {
		return cli.AsUsage(err)
	}
	settings.Memory().TuneGC()
	failures := fatalLogger(a, "restored")
	log.SetOutput(node.StandardLog(failures))
	warnings := zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, level zerolog.Level, text string) {
		if level == zerolog.WarnLevel {
			_, _ = fmt.Fprintln(a.Stderr(), "conclave: warning:", text)
		}
	}))
	path, err := in.plainPath()
	if err != nil {
		return notRestored(err)
	}
	err = node.Offline(settings, failures, func(cfg cluster.Config) error { return conversion.Snapshot(ctx, cfg, path, warnings) })
	if errors.Is(err, boltfile.ErrDamaged) {
		return notRestored(in.failed(err))
	}
	if err != nil {
		return err
	}
	return printRestored(a, n, "")
}

func printRestored(a *cli.App, n newNode, advice string) error {
	text := fmt.Sprintf("%s is the data directory of node %s now; restore the same file for each node of the new cluster, and then start them\n%s", n.dir, n.name, advice)
	return a.PrintOne(map[string]any{"name": n.name, "data_dir": n.dir, "advice": advice}, strings.TrimSuffix(text, "\n"), []string{"NAME", "DATA DIR"}, n.name, n.dir)
}

// fatalLogger returns a logger that prints only fatal errors, such as a full disk, each as one
// line.
func fatalLogger(a *cli.App, verb string) zerolog.Logger {
	return zerolog.New(zerolog.ConsoleWriter{
		Out: a.Stderr(), NoColor: true, PartsOrder: []string{zerolog.MessageFieldName},
		FormatMessage: func(text any) string {
			why := strings.TrimSuffix(fmt.Sprint(text), "; exiting")
			return "conclave: nothing was " + verb + ": " + why + "; fix the cause and run the command again"
		},
		FieldsExclude: []string{"shard", "dir", "engine"},
	}).Level(zerolog.FatalLevel).Hook(node.FirstFatal())
}
