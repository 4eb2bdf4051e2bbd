package cluster

import (
	"context"
	"io"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Backup writes the state of every shard, including everything that was acknowledged before the
// call. Each state is from one moment; that of the system shard, which has namespaces and users, is
// the earliest. It fails if a shard has no quorum.
func (c *Cluster) Backup(ctx context.Context, out io.Writer) error {
	return c.backups.Backup(ctx, out)
}

// BackupNamespace writes everything that a namespace has, as it is at one moment after the call
// began. The history of its keys begins at revision from; 0 is all of it.
func (c *Cluster) BackupNamespace(ctx context.Context, name string, from int64, out io.Writer) error {
	return c.backups.BackupNamespace(ctx, name, from, out)
}

// RescueNamespace writes a backup of a namespace whose shard has no quorum, from the reachable replica
// with the most complete log.
func (c *Cluster) RescueNamespace(ctx context.Context, name string, out io.Writer) error {
	return c.backups.RescueNamespace(ctx, name, out)
}

// ConfirmBackup records in Stats that a backup of the whole cluster, or of a namespace, is stored. It
// rejects the ID of another cluster, unless that is 0.
func (c *Cluster) ConfirmBackup(ctx context.Context, clusterID uint64, all bool, made time.Time) error {
	return c.ConfirmPeriodicBackup(ctx, clusterID, all, made, 0)
}

// ConfirmPeriodicBackup is ConfirmBackup with the time between two backups, or 0 if that is unknown.
func (c *Cluster) ConfirmPeriodicBackup(_ context.Context, clusterID uint64, all bool, made time.Time, period time.Duration) error {
	if clusterID != 0 && clusterID != c.id.ClusterID {
		return api.Reject(logv1.Reason_REASON_INVALID_ARGUMENT, "the backup is of cluster %x, and this is cluster %x", clusterID, c.id.ClusterID)
	}
	c.backups.Confirm(all, made, period)
	return nil
}

// BackupBytes estimates the size of the backup of a namespace or, without a name, of all.
func (c *Cluster) BackupBytes(name string) (bytes int64) {
	return c.backups.BackupBytes(name)
}

// RestoreNamespace restores a backup of one namespace into an empty namespace, which it creates if
// needed. The namespace cannot be used until the restore is complete. Its revision follows package
// restored, at least bump above that of the backup, and the holds in the backup are released. After
// an error, the namespace is unchanged. If this node fails meanwhile, the namespace is reset after
// a minute, or when the restore is repeated.
func (c *Cluster) RestoreNamespace(ctx context.Context, name string, bump int64, in io.Reader) (revision int64, err error) {
	return c.backups.RestoreNamespace(ctx, name, bump, in)
}
