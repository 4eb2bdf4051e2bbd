package backups

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// A node at a limit rejects the writes of all namespaces. So a restore checks first that it stays below them.

// maxLogBytes is how much of a restore the Raft log of a shard can hold at a time.
const maxLogBytes = 512 << 20

// size is what a namespace adds to each node with a replica of its shard.
type size struct{ memory, disk int64 }

// refreshPeers updates the status of the other nodes of a shard, because an operator may just have freed space.
func (o *Options) refreshPeers(ctx context.Context, shard uint64) {
	for _, node := range o.Catalog.Nodes() {
		if peer := o.Peers.Get(node.GetName()); peer != nil && o.Catalog.Hosts(node.GetName(), shard) {
			if err := peer.Refresh(ctx); err != nil {
				o.Log.Debug().Err(err).Str("peer", peer.Name()).Msg("the restore uses the node's last status")
			}
		}
	}
}

// fitShard checks the nodes whose limits apply to a shard.
func (o *Options) fitShard(shard uint64, added size) error {
	own := peers.NodeStatus{Node: o.Catalog.Identity().Name, Status: o.Status(), Asked: time.Now()}
	for _, r := range slices.Concat(peers.Reports{own}, o.Peers.Reports()) {
		if err := added.fit(r.Status, peers.DiskIn(r.Status, shard).SpareBytes != nil); err != nil && o.Binds(r, shard) {
			return err
		}
	}
	return nil
}

// fit returns an api.FitError unless a node keeps a margin to each of its limits. Its free space counts only with onDisk.
func (s size) fit(node *peerv1.StatusResponse, onDisk bool) error {
	disk, memory := peers.Totals(node)
	below := func(limit, used int64) int64 { return limit - limit/16 - used }
	for _, limit := range []struct {
		set bool
		api.FitError
	}{
		{node.GetMemoryLimitBytes() > 0, api.FitError{
			Resource: "memory for state", Needed: s.memory, Available: below(node.GetMemoryLimitBytes(), memory),
			Remedy: "finish or purge jobs, or raise its --memory-limit",
		}},
		{node.GetQuotaBytes() > 0, api.FitError{
			Resource: "the storage quota", Needed: s.disk, Available: below(node.GetQuotaBytes(), disk),
			Remedy: "delete, compact and defragment data, or raise its --quota-backend-bytes",
		}},
		{onDisk, api.FitError{
			Resource: "disk space", Needed: s.disk + min(s.disk, maxLogBytes), Available: spareBytes(node.GetFreeBytes(), node.GetMinFreeBytes()),
			Remedy: "free disk space",
		}},
	} {
		if limit.set && limit.Needed > max(0, limit.Available) {
			limit.Node = node.GetName()
			return &limit.FitError
		}
	}
	return nil
}

// spareBytes returns how much of the free disk space a restore may use.
func spareBytes(free, least int64) int64 { return free - least - least/4 }

// spaceReader fails before the staging of a backup makes this node low on disk space.
type spaceReader struct {
	opts *Options
	in   io.Reader
}

// Read implements io.Reader.
func (r *spaceReader) Read(into []byte) (int, error) {
	switch disk := r.opts.Disk.Usage(); {
	case disk.Short:
		return 0, api.ErrNoSpace
	case spareBytes(disk.Free, disk.Least) < 0:
		return 0, &api.FitError{Node: r.opts.Catalog.Identity().Name, Resource: "disk space", Remedy: "free three times the size of the backup"}
	}
	return r.in.Read(into)
}
