package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/format/backup"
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

// Rescue writes a backup from the data directories of stopped nodes. Each shard comes from its most recent
// intact state, and the log that continues it furthest.
func Rescue(ctx context.Context, opts Options, req RescueRequest, program string, out io.Writer) (err error) {
	replica.SetEngineLog(opts.Log)
	if req.Warn == nil {
		req.Warn = func(string, ...any) {}
	}
	var all []*stoppedNode
	for i, dir := range req.Dirs {
		if slices.ContainsFunc(req.Dirs[:i], func(other string) bool { return sameDir(dir, other) }) {
			return fmt.Errorf("the data directory %s is given twice", dir)
		}
		r, release, openErr := openStopped(ctx, opts, datadir.Dir(dir))
		if openErr != nil {
			return openErr
		}
		defer func() { err = errors.Join(err, release()) }()
		if all = append(all, r); r.id.ClusterID != all[0].id.ClusterID {
			return fmt.Errorf("%s and %s belong to different clusters", req.Dirs[0], dir)
		}
	}
	if len(all) == 0 {
		return errors.New("a data directory is required")
	}
	last, err := readTables(ctx, all)
	if err != nil {
		return err
	}
	header := backup.Header{Cluster: all[0].id.ClusterID, Made: time.Now(), Program: program}
	header.Shards = append([]uint64{api.SystemShard}, last.dataShards(all[0].id)...)
	if req.Namespace != "" {
		i := slices.IndexFunc(last.namespaces, func(ns *logv1.Namespace) bool {
			return (ns.GetName() == req.Namespace || catalog.Address(ns) == req.Namespace) && ns.GetState() == logv1.Namespace_STATE_ACTIVE
		})
		if i < 0 {
			return fmt.Errorf("the data in %s has no namespace %q", strings.Join(req.Dirs, ", "), req.Namespace)
		}
		header.Shards = []uint64{last.namespaces[i].GetShardId()}
		header.Namespace = backup.NamespaceOf(last.namespaces[i], last.protected)
		for _, r := range all {
			if err := r.shards[header.Shards[0]].narrow(ctx, header.Namespace.ID); err != nil {
				return err
			}
		}
	}
	sources, err := findSources(all, last, header.Shards...)
	if err != nil {
		return err
	}
	req.reportDamage(all, header.Shards)
	lost := slices.DeleteFunc(slices.Clone(header.Shards), func(id uint64) bool { return sources[id] != nil })
	if err := req.checkLost(last, lost); err != nil {
		return err
	}
	header.Shards, header.Format = slices.DeleteFunc(header.Shards, func(id uint64) bool { return sources[id] == nil }), last.format(sources)
	req.report(all, last, sources, lost)
	return backup.Write(out, header, func(shard uint64, out io.Writer) error {
		return sources[shard].replayed(ctx, func(w *offlineLog) error {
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
			case shard == api.SystemShard:
				return backup.Redact(out, func(out io.Writer) error { return w.machine.SaveSnapshot(token, out, ctx.Done()) })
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

func danglingLink(path string) bool {
	_, linkErr := os.Readlink(path)
	_, err := os.Stat(path)
	return linkErr == nil && errors.Is(err, os.ErrNotExist)
}

// openStopped locks and opens the data directory of a node.
func openStopped(ctx context.Context, opts Options, dir datadir.Dir) (r *stoppedNode, release func() error, err error) {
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
	case danglingLink(dir.RaftLog()):
		err = fmt.Errorf("%s links to a Raft log that does not exist here: mount or copy the node's --wal-dir or, if it is lost, remove the link", dir.RaftLog())
	default:
		err = os.RemoveAll(string(dir.Staging()))
	}
	if err == nil {
		opts.Dir = dir
		if r, err = openStoppedNode(ctx, &opts, *id); err == nil {
			return r, func() error { defer unlock(); return r.close() }, nil
		}
		err = errors.Join(err, r.close())
	}
	unlock()
	return nil, nil, err
}
