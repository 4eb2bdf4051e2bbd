package backups

import (
	"context"
	"io"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/catalog"
	"github.com/conclavehq/conclave/cluster/internal/diskspace"
	"github.com/conclavehq/conclave/cluster/internal/recovery"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	"github.com/conclavehq/conclave/cluster/internal/router"
	"github.com/conclavehq/conclave/cluster/internal/system"
	"github.com/conclavehq/conclave/internal/backup"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Options has the components and settings that Backups uses.
type Options struct {
	Replicas *replica.Host
	Catalog  *catalog.Catalog
	Disk     *diskspace.Monitor
	Router   *router.Router
	Tables   *system.Tables
	// Recovery configures the staging of a namespace.
	Recovery *recovery.Options
	// Version is that of this binary, for the header of a backup.
	Version string
	Log     zerolog.Logger
}

// Backups saves and restores. It keeps no state, and is safe for concurrent use.
type Backups struct{ opts Options }

// New returns the backups of a node.
func New(opts Options) *Backups { return &Backups{opts} }

// Backup writes the state of each shard from this node's replica, including everything that was
// acknowledged before the call. Each state is from one moment; that of the system shard, which has
// the namespaces and users, is the earliest.
func (b *Backups) Backup(ctx context.Context, out io.Writer) error {
	return b.write(out, b.backupHeader(b.opts.Catalog.Identity().Shards()), func(r *replica.Replica, out io.Writer) error {
		return r.Save(ctx, out)
	})
}

// write writes a backup with the shards of a header.
func (b *Backups) write(out io.Writer, header backup.Header, save func(*replica.Replica, io.Writer) error) error {
	return backup.Write(out, header, func(shard uint64, out io.Writer) error {
		r, ok := b.opts.Replicas.Replica(shard)
		if !ok {
			return api.ErrNoShard
		}
		return save(r, out)
	})
}

// BackupNamespace writes everything that a namespace has, as it is at one moment after the call
// began. The history of its keys begins at revision from; 0 is all of it.
func (b *Backups) BackupNamespace(ctx context.Context, name string, from int64, out io.Writer) error {
	ns, err := b.opts.Tables.Namespace(ctx, name)
	if err != nil {
		return err
	}
	if err := b.readable(ctx, ns, from); err != nil {
		return err
	}
	header := b.backupHeader([]uint64{ns.Shard})
	header.Namespace = &backup.Namespace{Name: ns.Name, ID: ns.ID, Protected: b.opts.Router.Floor(api.SystemShard) > 0}
	return b.write(out, header, func(r *replica.Replica, out io.Writer) error {
		return r.SaveNamespace(ctx, ns.ID, from, out)
	})
}

func (b *Backups) backupHeader(shards []uint64) backup.Header {
	return backup.Header{Cluster: b.opts.Catalog.Identity().ClusterID, Shards: shards, Made: time.Now(), Program: "conclave " + b.opts.Version}
}

// readable rejects a namespace that cannot be used, and a revision at which its history cannot
// begin.
func (b *Backups) readable(ctx context.Context, ns api.Namespace, revision int64) error {
	answer, err := b.opts.Router.Query(ctx, ns.Shard, api.ReadOptions{}, &queryv1.Query{NamespaceId: ns.ID, Body: &queryv1.Query_Range{
		Range: &logv1.Range{Key: []byte{0}, Revision: revision},
	}})
	if err == nil && answer.GetRefusal() != nil {
		err = &api.RefusedError{Refusal: answer.GetRefusal()}
	}
	return err
}

// BackupBytes estimates the size of the backup of a namespace or, without a name, of all.
func (b *Backups) BackupBytes(name string) (bytes int64) {
	if name != "" {
		ns := b.opts.Catalog.Namespace(name)
		s, ok := b.opts.Replicas.Replica(ns.GetShardId())
		if !ok { // also for an unknown namespace, whose shard is 0
			return 0
		}
		return s.State().NamespaceBytes(ns.GetId())
	}
	for _, s := range b.opts.Replicas.All() {
		bytes += s.State().SnapshotBytes()
	}
	return bytes
}
