package diskspace

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// AdmitSnapshot reports whether this node's disk has free space to replace its replica's state
// by a snapshot from another node, and logs if it does not. Until that is done, the disk
// holds the old state, the snapshot and the new state. A disk that fills up meanwhile would
// stop the writes of the whole cluster, and then this node (promise S3); without the
// snapshot, it only stays behind.
// An error means that the size is unknown, so the snapshot must be rejected too. reserve returns
// how much of the minimum must stay free.
func (m *Monitor) AdmitSnapshot(ctx context.Context, shard uint64, from string, reserve func(least int64) int64) (bool, error) {
	bytes, err := m.snapshotBytes(ctx, from, shard)
	if err != nil {
		m.unsized.Warn().Err(err).Uint64("shard", shard).Str("peer", from).
			Msg("rejected a snapshot, because its sender did not report the size; the leader will retry")
		return false, err
	}
	free, least := m.opts.SpaceFor(0)
	need := 2*bytes + reserve(least)
	if free >= need || free == 0 && least == 0 { // the latter disk cannot be measured
		m.rejected.Store(nil)
		return true, nil
	}
	m.rejected.Store(&rejectedSnapshot{missing: need - free, at: time.Now()})
	m.behind.Warn().Uint64("shard", shard).Int64("free_bytes", free).Int64("needed_bytes", need).
		Msg("this node is behind and cannot catch up, because there is not enough disk space to receive a snapshot; free some space")
	return false, nil
}

// rejectionLasts is longer than the time between two offers of a snapshot.
const rejectionLasts = 15 * time.Second

// rejectedSnapshot is a snapshot that did not fit on the disk.
type rejectedSnapshot struct {
	missing int64
	at      time.Time
}

// MissingForSnapshot returns how many more bytes the disk needs for a snapshot that was just rejected, or 0.
func (m *Monitor) MissingForSnapshot() int64 {
	if r := m.rejected.Load(); r != nil && time.Since(r.at) < rejectionLasts {
		return r.missing
	}
	return 0
}

// snapshotBytes returns the approximate size of a snapshot from another node.
func (m *Monitor) snapshotBytes(ctx context.Context, from string, shard uint64) (int64, error) {
	p := m.peers.Get(from)
	if p == nil {
		return 0, api.ErrUnavailable
	}
	response, err := p.Status(ctx, &peerv1.StatusRequest{SnapshotShardId: shard})
	return response.GetSnapshotBytes(), err
}

// SpaceFor returns the free disk space, and how much is needed to add some bytes. Both are 0 if the disk cannot be measured.
func (o Options) SpaceFor(bytes int64) (free, need int64) {
	free, total, err := o.Stat(string(o.Dir))
	if err != nil {
		return 0, 0
	}
	if o.MinFree != nil {
		bytes += o.MinFree(total)
	}
	return free, bytes
}
