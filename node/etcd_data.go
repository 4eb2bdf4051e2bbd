package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/etcd/boltfile"
)

// Converter prepares a data directory from the etcd data in it; see package cmd/conclave/internal/etcdimport/conversion.
type Converter func(ctx context.Context, cfg cluster.Config, mark func() (string, error)) error

// adoptEtcdData converts etcd's data if the data directory has it and nothing else. If it has
// both kinds, the node starts only if its own data is known to be the later one.
func adoptEtcdData(ctx context.Context, cfg cluster.Config, convert Converter) error {
	database, found := boltfile.Database(cfg.Dir)
	if !found {
		if _, err := os.Stat(database); os.IsPermission(err) {
			return fmt.Errorf("this user cannot read the data directory: %w; run the node as the directory's owner, or change the owner with `chown -R`", err)
		}
		return nil
	}
	has, err := cluster.Inspect(cfg.Dir)
	if err != nil {
		return err
	}
	member := filepath.Join(cfg.Dir, "member")
	mark, err := parseEtcdMark(has.Mark)
	if err != nil {
		return err
	}
	same, err := mark.matches(cfg.Dir, database)
	switch {
	case err != nil:
		return err
	case same && (has.Member || mark.Settings == conversionSettings(&cfg)):
		cfg.Log.Warn().Msgf("etcd's data in %s was converted earlier and is out of date: delete it when you no longer need it", member)
		return nil
	case has.Member && mark == nil && olderThanIdentity(cfg.Dir, database):
		cfg.Log.Warn().Msgf("etcd's data in %s is not used, because it is older than this node's own: "+
			"delete it, or move it into an empty data directory to serve it", member)
		return nil
	case has.Member || has.Prepared && mark == nil:
		return fmt.Errorf("%s contains both Conclave data and new or changed etcd data. To serve the etcd data, as after a restore, move "+
			"%s into an empty directory and use that as --data-dir, on every node. To keep the Conclave data, move %s away", cfg.Dir, member, member)
	case convert == nil:
		return fmt.Errorf("%s contains etcd data: start `conclave server` on it once to convert it", cfg.Dir)
	case has.Prepared:
		cfg.Log.Warn().Msg("etcd's data or the settings changed after the conversion, and the converted data was never served: converting again")
	}
	return convert(ctx, cfg, func() (string, error) { return newEtcdMark(&cfg, database) })
}

// olderThanIdentity reports whether etcd's database was last written before the node first started.
// The first release started with an empty store beside such a database.
func olderThanIdentity(dir, database string) bool {
	etcd, err := os.Stat(database)
	if err != nil {
		return false
	}
	own, err := os.Stat(filepath.Join(dir, "identity"))
	return err == nil && etcd.ModTime().Before(own.ModTime())
}
