package backups

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/locator"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/recover/recovery"
	"github.com/conclavehq/conclave/cluster/internal/serve/diskspace"
	"github.com/conclavehq/conclave/cluster/internal/serve/reader"
	"github.com/conclavehq/conclave/cluster/internal/serve/router"
	"github.com/conclavehq/conclave/cluster/internal/serve/system"
	"github.com/conclavehq/conclave/internal/format/backup"
	"github.com/conclavehq/conclave/internal/stats"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Options has the components and settings that Backups uses.
type Options struct {
	Replicas *replica.Host
	Catalog  *catalog.Catalog
	Disk     *diskspace.Monitor
	Locator  *locator.Locator
	Peers    *peers.Pool
	Reader   *reader.Reader
	Router   *router.Router
	Tables   *system.Tables
	// Status returns the status of this node.
	Status func() *peerv1.StatusResponse
	// Binds reports whether the limits in a status apply to the writes of a shard.
	Binds func(r peers.NodeStatus, shard uint64) bool
	// Create creates a namespace.
	Create func(context.Context, string, api.NamespaceOptions) (*logv1.Namespace, error)
	// Recovery configures the staging of a namespace.
	Recovery *recovery.Options
	// Version is that of this binary, for the header of a backup.
	Version string
	Log     zerolog.Logger
}

// Backups saves and restores. It is safe for concurrent use.
type Backups struct {
	opts Options
	// rescuing holds a token while a local replica is rescued.
	rescuing chan struct{}
	// confirming orders the changes of confirmed and of its file.
	confirming sync.Mutex
	confirmed  stats.Backups
}

// New returns the backups of a node.
func New(opts Options) *Backups { return &Backups{opts: opts, rescuing: make(chan struct{}, 1)} }

// Backup writes the state of each shard, including everything that was acknowledged before the call.
// Each state is from one moment; that of the system shard, which has the namespaces and users, is the
// earliest. It fails if a shard is unavailable.
func (b *Backups) Backup(ctx context.Context, out io.Writer) error {
	before, err := b.opts.Catalog.LatestTable(ctx)
	if err != nil {
		return err
	}
	return b.write(ctx, out, b.backupHeader(before.Active()), func(shard uint64, out io.Writer) error {
		if shard != api.SystemShard {
			return b.save(ctx, &peerv1.SaveRequest{ShardId: shard}, out)
		}
		if err := b.opts.Replicas.System().CatchUp(ctx); err != nil {
			return err
		}
		if err := backup.Redact(out, func(out io.Writer) error { return b.opts.Replicas.System().Save(ctx, out) }); err != nil {
			return err
		}
		if err := b.opts.Catalog.Refresh(ctx); err != nil {
			return err
		}
		if !sameShards(before, b.opts.Catalog.Table()) { // the header might not match the saved table
			return errShardsChanged()
		}
		return nil
	})
}

func errShardsChanged() error {
	return api.Reject(logv1.Reason_REASON_WRONG_STATE, "a shard was created or deleted during the backup: run it again")
}

// sameShards reports whether two tables have the same shards in the same states, and none was created
// in between.
func sameShards(a, b *catalog.Table) bool {
	return a.GetLastShardId() == b.GetLastShardId() && slices.EqualFunc(a.Rows(), b.Rows(), func(x, y *logv1.Shard) bool {
		return x.GetId() == y.GetId() && x.GetState() == y.GetState()
	})
}

// save writes the snapshot of a data shard, and names its namespaces if it has no quorum.
func (b *Backups) save(ctx context.Context, req *peerv1.SaveRequest, out io.Writer) error {
	if b.opts.Catalog.Table().Deleted(req.GetShardId()) { // do not wait for its leader
		return errShardsChanged()
	}
	err := b.opts.Reader.Save(ctx, req, out)
	switch {
	case err != nil && b.opts.Catalog.Table().Deleted(req.GetShardId()):
		return errShardsChanged()
	case !errors.Is(err, api.ErrNoLeader):
		return err
	}
	return api.Reject(logv1.Reason_REASON_WRONG_STATE, "cannot back up shard %d, which has no quorum (namespaces: %s): start its nodes; see `conclave shard list`. If they are lost, save each namespace with --rescue",
		req.GetShardId(), api.NamesIn(b.opts.Catalog.Namespaces(), req.GetShardId()))
}

// BackupNamespace writes everything that a namespace has, as it is at one moment after the call
// began. The history of its keys begins at revision from; 0 is all of it.
func (b *Backups) BackupNamespace(ctx context.Context, name string, from int64, out io.Writer) error {
	ns, header, err := b.namespaceHeader(ctx, name)
	if err != nil {
		return err
	}
	if err := b.readable(ctx, ns, from); err != nil {
		return err
	}
	return b.write(ctx, out, header, func(shard uint64, out io.Writer) error {
		return b.save(ctx, &peerv1.SaveRequest{ShardId: shard, NamespaceId: ns.ID, FromRevision: from}, out)
	})
}

// namespaceHeader finds a namespace, and returns the header of its backup.
func (b *Backups) namespaceHeader(ctx context.Context, name string) (api.Namespace, backup.Header, error) {
	if b.opts.Catalog.Format() < entry.Format { // the upgrade may just have been finalized
		if _, err := b.opts.Catalog.LatestTable(ctx); err != nil {
			return api.Namespace{}, backup.Header{}, err
		}
	}
	ns, err := b.opts.Tables.Namespace(ctx, name)
	if err != nil {
		return ns, backup.Header{}, err
	}
	row := b.opts.Catalog.NamespaceByID(ns.ID)
	if row == nil {
		return ns, backup.Header{}, api.Reject(logv1.Reason_REASON_NAMESPACE_NOT_FOUND, "namespace %q was deleted", ns.Name)
	}
	header := b.backupHeader([]uint64{ns.Shard})
	header.Namespace = backup.NamespaceOf(row, b.opts.Reader.Floor(api.SystemShard) > 0)
	return ns, header, nil
}

func (b *Backups) backupHeader(shards []uint64) backup.Header {
	return backup.Header{
		Cluster: b.opts.Catalog.Identity().ClusterID, Shards: shards, Made: time.Now(), Program: "conclave " + b.opts.Version,
		Format: b.opts.Catalog.Format(),
	}
}

// write is backup.Write, but fails if a state may be newer than the command format in the header.
func (b *Backups) write(ctx context.Context, out io.Writer, header backup.Header, state func(shard uint64, out io.Writer) error) error {
	return backup.Write(out, header, func(shard uint64, out io.Writer) error {
		if err := state(shard, out); err != nil || header.Format == entry.Format {
			return err
		}
		if _, err := b.opts.Catalog.LatestTable(ctx); err != nil {
			return err
		}
		if b.opts.Catalog.Format() > header.Format {
			return api.Reject(logv1.Reason_REASON_WRONG_STATE, "an upgrade was finalized during the backup: run it again")
		}
		return nil
	})
}

// readable rejects a namespace that cannot be used, and a revision at which its history cannot
// begin.
func (b *Backups) readable(ctx context.Context, ns api.Namespace, revision int64) error {
	answer, err := b.opts.Reader.Query(ctx, ns.Shard, api.ReadOptions{}, &queryv1.Query{NamespaceId: ns.ID, Body: &queryv1.Query_Range{
		Range: &logv1.Range{Key: []byte{0}, Revision: revision},
	}})
	if err == nil && answer.GetRefusal() != nil {
		err = &api.RefusedError{Refusal: answer.GetRefusal()}
	}
	return err
}

// BackupBytes estimates the size of the backup of a namespace or, without a name, of all.
func (b *Backups) BackupBytes(name string) (bytes int64) {
	shards, ns := b.opts.Catalog.Shards(), b.opts.Catalog.Namespace(name)
	if name != "" {
		shards = []uint64{ns.GetShardId()} // 0 for an unknown namespace
	}
	for _, shard := range shards {
		switch local, ok := b.opts.Replicas.Replica(shard); {
		case !ok:
			status, _ := b.opts.Locator.Report(b.opts.Locator.Leader(shard).Node)
			bytes += peers.ShardOf(status, shard).GetStateBytes()
		case name == "":
			bytes += local.State().SnapshotBytes()
		default:
			bytes += local.State().NamespaceBytes(ns.GetId())
		}
	}
	return bytes
}
