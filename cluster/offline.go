package cluster

import (
	"context"
	"io"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/recover/recovery"
)

// The functions in this file work on the data directory of a node that is not running.

// Restore prepares the data directory of one node of a new cluster that begins with a backup. On
// the other nodes, it is called with the same backup, members and token. The nodes verify that at
// their first start. cfg.Dir must be empty, and is so again if Restore fails. Users and roles are
// restored, too, but all holds end one TTL after the start.
func Restore(ctx context.Context, cfg Config, file io.ReadSeeker) (err error) {
	if cfg, err = cfg.withDefaults(); err != nil {
		return err
	}
	return recovery.Restore(ctx, cfg.recovery(), file)
}

// Convert prepares the data directory of a founder of a new cluster with data from another
// store, which fill writes. Equal data must give equal commands on every founder. It replaces
// data that is only prepared. A crash or an error leaves no data.
func Convert(ctx context.Context, cfg Config, fill func(*Draft) (Conversion, error)) (err error) {
	if cfg, err = cfg.withDefaults(); err != nil {
		return err
	}
	return recovery.Convert(ctx, cfg.recovery(), fill)
}

// RescueRequest says what Rescue saves.
type RescueRequest = recovery.RescueRequest

// Rescue writes a backup from the data directories of stopped nodes of one cluster. Unless
// req.DropLost is set, it fails and names the namespaces if a shard is in none of them. Of cfg, it
// uses only NewMachine, Version and Log.
func Rescue(ctx context.Context, cfg Config, req RescueRequest, out io.Writer) error {
	opts := recovery.Options{NewMachine: cfg.NewMachine, AdvertisePeerURL: "http://localhost:1", Tick: 20 * time.Millisecond, Log: cfg.Log}
	return recovery.Rescue(ctx, opts, req, "conclave "+cfg.Version, out)
}

// Inspect returns what a data directory has.
func Inspect(dir string) (Holdings, error) {
	return recovery.Inspect(datadir.Dir(dir))
}

// CheckEmpty returns an error if a restore into a directory would replace or join something. A
// new volume counts as empty, and so do the remains of an interrupted restore.
func CheckEmpty(dir string) error {
	return datadir.Dir(dir).CheckEmpty()
}

// NodeName returns the name of the node that a data directory belongs to, "" if it belongs to none.
func NodeName(dir string) (string, error) {
	id, err := datadir.Dir(dir).Identity()
	if id == nil || err != nil {
		return "", err
	}
	return id.Name, nil
}
