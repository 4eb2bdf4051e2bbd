package cluster

import (
	"context"
	"io"
	"sync/atomic"
	"time"
)

// Backup writes the state of every shard, including everything that was acknowledged before the
// call. Each state is from one moment; that of the system shard, which has namespaces and users, is
// the earliest. It fails if a shard has no quorum.
func (c *Cluster) Backup(ctx context.Context, out io.Writer) error {
	return noteSuccess(&c.backedUp.Cluster, c.backups.Backup(ctx, out))
}

// BackupNamespace writes everything that a namespace has, as it is at one moment after the call
// began. The history of its keys begins at revision from; 0 is all of it.
func (c *Cluster) BackupNamespace(ctx context.Context, name string, from int64, out io.Writer) error {
	return noteSuccess(&c.backedUp.Namespace, c.backups.BackupNamespace(ctx, name, from, out))
}

// noteSuccess stores the current time if err is nil, and returns err.
func noteSuccess(at *atomic.Int64, err error) error {
	if err == nil {
		at.Store(time.Now().Unix())
	}
	return err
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
