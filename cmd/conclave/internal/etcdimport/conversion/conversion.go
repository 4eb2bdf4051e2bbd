// Package conversion prepares the data directory of an initial cluster member from etcd's data: the
// directory of a stopped member, the output of etcdutl snapshot restore, or a snapshot file. It
// never changes etcd's files. Package etcddata reads them, and package cluster stores the result.
//
// It links etcd's storage packages, which register global metrics. It is therefore private to the
// binary, and applications that embed a node do not link it.
package conversion

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/etcddata"
	"github.com/conclavehq/conclave/internal/etcd/boltfile"
)

// progressEvery is the time between two log lines about the progress.
const progressEvery = 2 * time.Second

// Directory converts the etcd data in cfg.Dir. The founders are the members that the data lists,
// as in etcd. mark is called while the directory is locked, and returns cluster.Conversion.Mark.
func Directory(ctx context.Context, cfg cluster.Config, mark func() (string, error)) error {
	began := time.Now()
	cfg.Log.Info().Str("dir", cfg.Dir).Msg("converting etcd's data; its files stay unchanged")
	err := cluster.Convert(ctx, cfg, func(draft *cluster.Draft) (c cluster.Conversion, err error) {
		if c.Mark, err = mark(); err != nil {
			return c, err
		}
		c.Source, err = convert(ctx, cfg.Log, draft, cfg.Dir, cfg.WALDir, func(data *etcddata.Data) (api.Source, error) {
			return directorySource(&cfg, data)
		})
		return c, err
	})
	switch {
	case errors.Is(err, boltfile.ErrInUse):
		return fmt.Errorf("an etcd is running on %s: stop it first", cfg.Dir)
	case errors.Is(err, etcddata.ErrNoWAL):
		return fmt.Errorf("%w: start this node with the --wal-dir of the etcd; if the WAL is lost, restore the database without its last writes, "+
			"with `conclave snapshot restore %s/member/snap/db --data-dir NEW`", err, cfg.Dir)
	case err != nil:
		return fmt.Errorf("cannot convert etcd's data in %s, which is unchanged: %w", cfg.Dir, err)
	}
	cfg.Log.Info().Dur("took", time.Since(began)).Msg("converted etcd's data")
	return nil
}

// Snapshot prepares the empty directory cfg.Dir from a snapshot file, like cluster.Restore. log
// gets the progress, and warnings about what is left out.
func Snapshot(ctx context.Context, cfg cluster.Config, path string, log zerolog.Logger) error {
	if err := cluster.CheckEmpty(cfg.Dir); err != nil {
		return err
	}
	return cluster.Convert(ctx, cfg, func(draft *cluster.Draft) (c cluster.Conversion, err error) {
		c.Source, err = convert(ctx, log, draft, path, "", func(data *etcddata.Data) (api.Source, error) {
			source := restoredSource(data)
			for _, p := range cfg.InitialCluster {
				source.Members = append(source.Members, api.Founder(p))
			}
			return source, nil
		})
		return c, err
	})
}

// convert writes the data at a path to a draft, and returns what describe says of it.
func convert(ctx context.Context, log zerolog.Logger, draft *cluster.Draft, path, walDir string,
	describe func(*etcddata.Data) (api.Source, error)) (source api.Source, err error) {
	defer func() {
		if errors.Is(err, syscall.ENOSPC) {
			err = fmt.Errorf("%w: free or add disk space, up to three times the size of etcd's database, and try again", err)
		}
	}()
	progress := log.Sample(&zerolog.BurstSampler{Burst: 1, Period: progressEvery})
	data, err := etcddata.Open(ctx, path, etcddata.Options{
		WALDir: walDir, Scratch: draft.Scratch(),
		WALProgress: func(bytes int64) {
			progress.Info().Int64("bytes", bytes).Msg("converting etcd's data: reading the WAL")
		},
		Progress: func(records int64) { progress.Info().Int64("records", records).Msg("converting etcd's data: reading") },
	})
	if err != nil {
		return source, err
	}
	defer func() { err = errors.Join(err, data.Close()) }()
	if source, err = describe(data); err != nil {
		return source, err
	}
	if data.V2Keys {
		log.Warn().Msg("the keys of etcd's v2 API are not converted")
	}
	if source.EnableAuth, err = writeAuth(draft, data.File.Auth, log); err != nil {
		return source, err
	}
	written, err := writeKeys(ctx, draft, data.File, func(keys int64) {
		progress.Info().Int64("keys", keys).Msg("converting etcd's data: writing")
	})
	if err == nil {
		log.Info().Int64("revision", data.File.Revision).Int64("keys", written.keys).Int("leases", written.leases).
			Int("users", len(data.File.Auth.Users)).Bool("auth", source.EnableAuth).Int("wal_entries", data.Pending).
			Msg("converting etcd's data: finished writing")
	}
	return source, err
}
