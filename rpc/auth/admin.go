package auth

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// The methods in this file are those of cluster.Cluster for operators.

// Namespace finds a namespace. What a caller may do there is decided by what follows. That
// there is none is told to users alone.
func (g *Guard) Namespace(ctx context.Context, name string) (api.Namespace, error) {
	where, err := g.cluster.Namespace(ctx, name)
	if refusedFor(err, logv1.Reason_REASON_NAMESPACE_NOT_FOUND) {
		if _, stranger := g.require(ctx, entry.Need{Right: logv1.Right_RIGHT_USER}); stranger != nil {
			return where, stranger
		}
	}
	return where, err
}

// HistoryID identifies the revision history of a namespace.
func (g *Guard) HistoryID(namespace uint32) uint64 { return g.cluster.HistoryID(namespace) }

// Current reports whether linearizable reads need not wait.
func (g *Guard) Current() bool { return g.cluster.Current() }

// LeaderURLs returns the client URLs of a shard's leader, if that is another node.
func (g *Guard) LeaderURLs(shard uint64) []string { return g.cluster.LeaderURLs(shard) }

// HasReplica reports whether this node answers reads of a shard from a replica of its own.
func (g *Guard) HasReplica(shard uint64) bool { return g.cluster.HasReplica(shard) }

// EtcdURLs returns the URLs of a node for etcd's clients.
func (g *Guard) EtcdURLs(node *logv1.Node) []string { return g.cluster.EtcdURLs(node) }

// RaftView returns this node's view of a shard.
func (g *Guard) RaftView(shard uint64) cluster.RaftView { return g.cluster.RaftView(shard) }

// Stale reports whether this node cannot confirm that its replica of a shard is current.
func (g *Guard) Stale(shard uint64) bool { return g.cluster.Stale(shard) }

// Status returns this node's view of the cluster. It asks nobody, and has no caller.
func (g *Guard) Status() cluster.Status { return g.cluster.Status() }

// Members returns the nodes of the cluster to any user.
func (g *Guard) Members(ctx context.Context) ([]cluster.Member, error) {
	if _, err := g.require(ctx, entry.Need{Right: logv1.Right_RIGHT_USER}); err != nil {
		return nil, err
	}
	return g.cluster.Members(ctx)
}

// ListNamespaces returns the namespaces in which the caller may do anything.
func (g *Guard) ListNamespaces(ctx context.Context) ([]*logv1.Namespace, error) {
	t, err := g.require(ctx, entry.Need{Right: logv1.Right_RIGHT_USER})
	if err != nil {
		return nil, err
	}
	all, err := g.cluster.ListNamespaces(ctx)
	if err != nil || !t.GetEnabled() {
		return all, err
	}
	by, refusal := t.who(ctx)
	if refusal != nil {
		return nil, &api.RefusedError{Refusal: refusal}
	}
	return slices.DeleteFunc(slices.Clone(all), func(ns *logv1.Namespace) bool { return !by.enters(ns.GetId()) }), nil
}

// ProtectNamespace sets whether the deletion of a namespace is rejected.
func (g *Guard) ProtectNamespace(ctx context.Context, name string, protected bool) (changed *logv1.Namespace, err error) {
	what := "remove the protection of namespace "
	if protected {
		what = "protect namespace "
	}
	err = g.administer(ctx, what+name, func(ctx context.Context) error {
		changed, err = g.cluster.Tables().ProtectNamespace(ctx, name, protected)
		return err
	})
	return changed, err
}

// DeleteNamespace deletes a namespace and everything in it.
func (g *Guard) DeleteNamespace(ctx context.Context, name string) error {
	return g.administer(ctx, "delete namespace "+name, func(ctx context.Context) error { return g.cluster.Tables().DeleteNamespace(ctx, name) })
}

// TransferLeader moves the leadership of a shard to a node.
func (g *Guard) TransferLeader(ctx context.Context, shard uint64, node string) error {
	return g.administer(ctx, "move the leadership to "+node, func(ctx context.Context) error { return g.cluster.TransferLeader(ctx, shard, node) })
}

// Defragment frees the disk space of deleted records on this node.
func (g *Guard) Defragment(ctx context.Context) error {
	return g.administer(ctx, "defragment a node", g.cluster.Defragment)
}

// Disarm defragments the nodes that have a NOSPACE alarm.
func (g *Guard) Disarm(ctx context.Context) error {
	return g.administer(ctx, "disarm the alarms", g.cluster.Disarm)
}

// ReplaceMember lets a node come back with an empty data directory.
func (g *Guard) ReplaceMember(ctx context.Context, name string) (node *logv1.Node, err error) {
	err = g.administer(ctx, "replace member "+name, func(ctx context.Context) error {
		node, err = g.cluster.ReplaceMember(ctx, name)
		return err
	})
	return node, err
}

// AddMember makes room for a new node.
func (g *Guard) AddMember(ctx context.Context, name, url string, learner bool) (node *logv1.Node, err error) {
	err = g.administer(ctx, "add member "+name+" at "+url, func(ctx context.Context) error {
		node, err = g.cluster.AddMember(ctx, name, url, learner)
		return err
	})
	return node, err
}

// RemoveMember takes a node out of the cluster for good.
func (g *Guard) RemoveMember(ctx context.Context, name string) error {
	return g.administer(ctx, "remove member "+name, func(ctx context.Context) error { return g.cluster.RemoveMember(ctx, name) })
}

// PromoteMember gives a learner its vote.
func (g *Guard) PromoteMember(ctx context.Context, name string) error {
	return g.administer(ctx, "promote member "+name, func(ctx context.Context) error { return g.cluster.PromoteMember(ctx, name) })
}

// UpdateMember changes the peer URL of a node.
func (g *Guard) UpdateMember(ctx context.Context, name, url string) error {
	return g.administer(ctx, "update member "+name+" to "+url, func(ctx context.Context) error { return g.cluster.UpdateMember(ctx, name, url) })
}

// Hash makes all replicas of a shard hash their state.
func (g *Guard) Hash(ctx context.Context, shard uint64) (index uint64, hashes []cluster.NodeHash, err error) {
	err = g.administer(ctx, fmt.Sprint("hash shard ", shard), func(ctx context.Context) error {
		index, hashes, err = g.cluster.Hash(ctx, shard)
		return err
	})
	return index, hashes, err
}

// Backup writes everything that the cluster has, for a caller who may save backups.
func (g *Guard) Backup(ctx context.Context, out io.Writer) error {
	t, err := g.require(ctx, saveBackups)
	if err != nil {
		return err
	}
	err = g.cluster.Backups().Backup(ctx, out)
	g.audit.did(ctx, t, "back up the cluster", err)
	return err
}

// BackupNamespace writes everything that a namespace has, for a caller who may save backups.
func (g *Guard) BackupNamespace(ctx context.Context, name string, from int64, out io.Writer) error {
	t, err := g.require(ctx, saveBackups)
	if err != nil {
		return err
	}
	err = g.cluster.Backups().BackupNamespace(ctx, name, from, out)
	g.audit.did(ctx, t, "back up namespace "+name, err)
	return err
}

// RescueNamespace is BackupNamespace for a shard without a quorum.
func (g *Guard) RescueNamespace(ctx context.Context, name string, out io.Writer) error {
	t, err := g.require(ctx, saveBackups)
	if err != nil {
		return err
	}
	err = g.cluster.Backups().RescueNamespace(ctx, name, out)
	g.audit.did(ctx, t, "rescue namespace "+name, err)
	return err
}

// ConfirmBackup records that the caller has stored a backup. period is the time between two backups, or 0.
func (g *Guard) ConfirmBackup(ctx context.Context, clusterID uint64, all bool, made time.Time, period time.Duration) error {
	if _, err := g.require(ctx, saveBackups); err != nil {
		return err
	}
	return g.cluster.Backups().Confirm(clusterID, all, made, period)
}

// RestoreNamespace restores a backup of a namespace.
func (g *Guard) RestoreNamespace(ctx context.Context, name string, bump int64, in io.Reader) (revision int64, err error) {
	err = g.administer(ctx, "restore namespace "+name, func(ctx context.Context) error {
		revision, err = g.cluster.Backups().RestoreNamespace(ctx, name, bump, in)
		return err
	})
	return revision, err
}

// BackupBytes estimates the size of the backup of a namespace or, without a name, of all.
func (g *Guard) BackupBytes(name string) int64 { return g.cluster.Backups().BackupBytes(name) }

// administer carries out a change of the cluster by one who may administer it, on the strength
// of the rights that the decision was made by.
func (g *Guard) administer(ctx context.Context, what string, act func(ctx context.Context) error) error {
	for {
		t, err := g.administrators(ctx)
		if err != nil {
			return err
		}
		stamp := uint64(0) // without users
		if t.GetEnabled() {
			stamp = t.GetRevision()
		}
		err = act(cluster.Stamped(ctx, stamp))
		if refusedFor(err, logv1.Reason_REASON_STALE_RIGHTS) {
			continue
		}
		g.audit.did(ctx, t, what, err)
		return err
	}
}
