package backups

import (
	"context"
	"errors"
	"io"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/recover/recovery"
	"github.com/conclavehq/conclave/cluster/internal/serve/reader"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// RescueNamespace writes a backup of a namespace from the reachable replica with the most complete log.
// Only the system shard needs a quorum.
func (b *Backups) RescueNamespace(ctx context.Context, name string, out io.Writer) error {
	table, err := b.opts.Catalog.LatestTable(ctx) // a partitioned node would overlook survivors
	if err != nil {
		return err
	}
	ns, header, err := b.namespaceHeader(ctx, name)
	if err != nil {
		return err
	}
	var best survivor
	for _, r := range table.Row(ns.Shard).GetReplicas() {
		if b.opts.Peers.AwaitsRebuild(ctx, r.GetNode(), ns.Shard) {
			return api.Reject(logv1.Reason_REASON_WRONG_STATE, "node %s is damaged or starting, and may have writes to shard %d that the running replicas lack: "+
				"stop the shard's nodes, and save the namespace from all their directories with --data-dir", r.GetNode(), ns.Shard)
		}
		s, err := b.probe(ctx, r.GetNode(), ns)
		if _, rejected := errors.AsType[*api.RefusedError](err); rejected {
			return err
		}
		if err != nil {
			b.opts.Log.Warn().Err(err).Str("peer", r.GetNode()).Uint64("shard", ns.Shard).Msg("the rescue skips a replica")
		} else if s.end.Term > best.end.Term || s.end.Term == best.end.Term && s.end.Index > best.end.Index {
			best = s
		}
	}
	if best.node == "" {
		return api.Reject(logv1.Reason_REASON_WRONG_STATE,
			"no running node has a usable replica of shard %d: start one, read its directory with --data-dir, or restore a backup", ns.Shard)
	}
	header.Namespace.RescuedFrom = best.node
	return b.write(ctx, out, header, func(_ uint64, out io.Writer) error {
		if best.local != nil {
			return b.RescueReplica(ctx, best.local, ns.ID, out)
		}
		return reader.RescueRemote(ctx, best.peer, ns, out)
	})
}

// survivor is a reachable replica, which is local or on a peer, and the end of its log.
type survivor struct {
	node  string
	local *replica.Replica
	peer  *peers.Peer
	end   replica.LogEnd
}

func (b *Backups) probe(ctx context.Context, node string, ns api.Namespace) (s survivor, err error) {
	s = survivor{node: node, peer: b.opts.Locator.Peer(node)}
	if node == b.opts.Catalog.Identity().Name {
		s.local = b.opts.Locator.Serving(ns.Shard)
	}
	switch {
	case s.local != nil:
		s.end, err = s.local.LogEnd()
	case s.peer != nil:
		s.end, err = reader.RemoteLogEnd(ctx, s.peer, ns)
	default:
		err = api.ErrUnavailable
	}
	return s, err
}

// RescueReplica writes the state of a namespace as of the end of a local replica's log. Calls take
// turns, because each holds a copy of its namespace on disk and in memory.
func (b *Backups) RescueReplica(ctx context.Context, r *replica.Replica, namespace uint32, out io.Writer) error {
	select {
	case b.rescuing <- struct{}{}:
		defer func() { <-b.rescuing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	disk := b.opts.Disk.Usage()
	if missing := r.State().NamespaceBytes(namespace) + disk.Least - disk.Free; disk.Least > 0 && missing > 0 {
		return api.Reject(logv1.Reason_REASON_WRONG_STATE,
			"there is not enough disk space for a temporary copy of the namespace: free %d MiB on node %s", missing>>20+1, b.opts.Catalog.Identity().Name)
	}
	return recovery.RescueRunning(ctx, b.opts.Recovery, r, namespace, out)
}
