package cluster

import (
	"context"
	"errors"
	"io"
	"time"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/internal/backup"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Backup writes everything that the cluster has: the state of each shard as this node's replica
// has it, after everything that was acknowledged before the call. Each state is from one moment;
// the system shard, which has namespaces and users, is from the first.
func (c *Cluster) Backup(ctx context.Context, out io.Writer) error {
	return backup.Write(out, c.backupHeader(c.id.shards()), func(id uint64, out io.Writer) error {
		return c.save(ctx, id, func(m Machine, token any) error { return m.SaveSnapshot(token, out, ctx.Done()) })
	})
}

// BackupNamespace writes everything that a namespace has, as it is at one moment after the call
// began. The history of its keys begins at revision from; 0 is all of it.
func (c *Cluster) BackupNamespace(ctx context.Context, name string, from int64, out io.Writer) error {
	ns, err := c.Namespace(ctx, name)
	if err != nil {
		return err
	}
	if err := c.readable(ctx, ns, from); err != nil {
		return err
	}
	header := c.backupHeader([]uint64{ns.Shard})
	header.Namespace = &backup.Namespace{Name: ns.Name, ID: ns.ID, Protected: c.Floor(systemShard) > 0}
	return backup.Write(out, header, func(id uint64, out io.Writer) error {
		return c.save(ctx, id, func(m Machine, token any) error { return m.SaveNamespace(token, ns.ID, from, out, ctx.Done()) })
	})
}

func (c *Cluster) backupHeader(shards []uint64) backup.Header {
	return backup.Header{Cluster: c.id.ClusterID, Shards: shards, Made: time.Now(), Program: "conclave " + c.cfg.Version}
}

// readable refuses a namespace that cannot be used, and a revision at which its history cannot
// begin.
func (c *Cluster) readable(ctx context.Context, ns Namespace, revision int64) error {
	answer, err := c.Query(ctx, ns.Shard, ReadOptions{}, &queryv1.Query{NamespaceId: ns.ID, Body: &queryv1.Query_Range{
		Range: &logv1.Range{Key: []byte{0}, Revision: revision},
	}})
	if err == nil && answer.GetRefusal() != nil {
		err = &RefusedError{Refusal: answer.GetRefusal()}
	}
	return err
}

// save has write write what a shard has now.
func (c *Cluster) save(ctx context.Context, id uint64, write func(m Machine, token any) error) error {
	s := c.shards[id]
	if !s.current() {
		if err := s.reads.wait(ctx); err != nil {
			return err
		}
	}
	token, err := s.machine.PrepareSnapshot()
	if err != nil {
		return err
	}
	err = write(s.machine, token)
	if errors.Is(err, dbsm.ErrSnapshotStopped) {
		return context.Cause(ctx)
	}
	return err
}

// BackupBytes estimates the size of the backup of a namespace or, without a name, of all.
func (c *Cluster) BackupBytes(name string) (bytes int64) {
	if name != "" {
		ns := c.directory.namespace(name)
		if ns == nil {
			return 0
		}
		return c.shards[ns.GetShardId()].machine.NamespaceBytes(ns.GetId())
	}
	for _, s := range c.shards {
		bytes += s.machine.SnapshotBytes()
	}
	return bytes
}
