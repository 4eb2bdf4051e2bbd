package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/catalog"
	"github.com/conclavehq/conclave/cluster/internal/datadir"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	"github.com/conclavehq/conclave/internal/backup"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// RescueRequest says what Rescue saves.
type RescueRequest struct {
	// Dirs are the data directories of stopped nodes of one cluster.
	Dirs []string
	// Namespace is the only one to save, by name or address. If it is empty, the whole cluster is saved.
	Namespace string
	// DropLost omits the shards that no directory has from a backup of the cluster, with their namespaces.
	DropLost bool
	// Warn, if set, is told what the backup omits, and how old its data is.
	Warn func(format string, args ...any)
}

// Rescue writes a backup from the data directories of stopped nodes. Each shard comes from the directory
// with its most complete log. Entries that may not have been committed are included, because the lost
// nodes may have acknowledged them.
func Rescue(ctx context.Context, opts Options, req RescueRequest, program string, out io.Writer) (err error) {
	replica.SetEngineLog(opts.Log)
	var all []*remains
	for i, dir := range req.Dirs {
		if slices.ContainsFunc(req.Dirs[:i], func(other string) bool { return sameDir(dir, other) }) {
			return fmt.Errorf("the data directory %s is given twice", dir)
		}
		r, release, openErr := openStopped(opts, datadir.Dir(dir))
		if openErr != nil {
			return openErr
		}
		defer func() { err = errors.Join(err, release()) }()
		if all = append(all, r); r.id.ClusterID != all[0].id.ClusterID {
			return fmt.Errorf("%s and %s belong to different clusters", req.Dirs[0], dir)
		}
	}
	system := mostComplete(all, tables{}, api.SystemShard)
	if system == nil {
		return errors.New("a data directory is required")
	}
	last, err := system.tables(ctx)
	if err != nil {
		return err
	}
	header := backup.Header{Cluster: system.id.ClusterID, Made: time.Now(), Program: program}
	header.Shards = append([]uint64{api.SystemShard}, last.dataShards(system.id)...)
	if req.Namespace != "" {
		i := slices.IndexFunc(last.namespaces, func(ns *logv1.Namespace) bool {
			return (ns.GetName() == req.Namespace || catalog.Address(ns) == req.Namespace) && ns.GetState() == logv1.Namespace_STATE_ACTIVE
		})
		if i < 0 {
			return fmt.Errorf("the data in %s has no namespace %q", system.opts.Dir, req.Namespace)
		}
		header.Shards = []uint64{last.namespaces[i].GetShardId()}
		header.Namespace = backup.NamespaceOf(last.namespaces[i], last.protected)
	}
	lost := slices.DeleteFunc(slices.Clone(header.Shards), func(id uint64) bool { return mostComplete(all, last, id) != nil })
	if err := req.checkLost(last, lost); err != nil {
		return err
	}
	header.Shards = slices.DeleteFunc(header.Shards, func(id uint64) bool { return slices.Contains(lost, id) })
	req.report(all, last, header.Shards, lost)
	return backup.Write(out, header, func(shard uint64, out io.Writer) error {
		return mostComplete(all, last, shard).replayed(ctx, shard, func(w *offlineLog) error {
			if shard == api.SystemShard {
				if err := dropShards(w, last.rows, lost); err != nil {
					return err
				}
			}
			token, err := w.machine.PrepareSnapshot()
			switch {
			case err != nil:
				return err
			case header.Namespace != nil:
				return w.machine.SaveNamespace(token, header.Namespace.ID, 0, out, ctx.Done())
			}
			return w.machine.SaveSnapshot(token, out, ctx.Done())
		})
	})
}

func sameDir(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

// openStopped locks and opens the data directory of a node.
func openStopped(opts Options, dir datadir.Dir) (r *remains, release func() error, err error) {
	if err := dir.CheckOwner(); err != nil {
		return nil, nil, err
	}
	if !dir.HasIdentity() {
		return nil, nil, fmt.Errorf("%s is not the data directory of a node", dir)
	}
	unlock, err := dir.Lock()
	if err != nil {
		return nil, nil, fmt.Errorf("%w: stop the node first", err)
	}
	id, err := dir.Identity()
	switch {
	case err != nil:
	case id == nil || !id.Complete || dir.Staging().HasIdentity():
		err = fmt.Errorf("the data directory %s is incomplete: start its node once, and stop it again", dir)
	default:
		err = cmp.Or(dir.CheckComplete(*id), dir.AdoptHostname(), os.RemoveAll(string(dir.Staging())))
	}
	if err == nil {
		opts.Dir = dir
		if r, err = openRemains(&opts, *id); err == nil {
			return r, func() error { defer unlock(); return r.close() }, nil
		}
		err = errors.Join(err, r.close())
	}
	unlock()
	return nil, nil, err
}

// mostComplete returns the directory whose log of a shard would win an election, nil if none has the shard.
func mostComplete(all []*remains, last tables, shard uint64) (best *remains) {
	end := func(r *remains) []uint64 {
		log := r.shards[shard].log
		_, index := log.GetRange()
		term, _ := log.Term(index) // 0 if it cannot be read, so that any other log wins
		return []uint64{term, index}
	}
	for _, r := range all {
		if r.has(last, shard) && (best == nil || slices.Compare(end(r), end(best)) > 0) {
			best = r
		}
	}
	return best
}
