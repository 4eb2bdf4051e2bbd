package backups

import (
	"errors"
	"io/fs"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/stats"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

const (
	// confirmedFile has a confirmedRecord. It only feeds a metric, so a node runs without it.
	confirmedFile    = "last-backup"
	confirmedVersion = 1
	// The next backup is overdue after two periods and overdueMargin, so that one may fail. Without a period, it is daily.
	overdueMargin, overdueDaily = 15 * time.Minute, 26 * time.Hour
)

// confirmedRecord has the Unix times of the newest backups that were confirmed to this node.
type confirmedRecord struct {
	ClusterID uint64 `json:"cluster_id"`
	Cluster   int64  `json:"cluster"`
	Namespace int64  `json:"namespace"`
	Overdue   int64  `json:"overdue,omitempty"`
}

// Confirmed returns the times of the newest confirmed backups. They keep advancing after the call.
func (b *Backups) Confirmed() *stats.Backups { return &b.confirmed }

// LoadConfirmed reads the times that were confirmed before this node started.
func (b *Backups) LoadConfirmed() {
	var record confirmedRecord
	switch err := b.opts.Recovery.Dir.Load(confirmedFile, confirmedVersion, &record); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		b.opts.Log.Warn().Err(err).Msg("the time of the last backup is unknown until the next one")
	case record.ClusterID == b.opts.Catalog.Identity().ClusterID:
		b.confirmed.Cluster.Store(record.Cluster)
		b.confirmed.Namespace.Store(record.Namespace)
		b.confirmed.Overdue.Store(record.Overdue)
	}
}

// Confirm records that a client has stored a backup of the cluster, or of a namespace. period is the time between
// two backups, or 0 if that is unknown. It rejects the ID of another cluster, unless that is 0.
func (b *Backups) Confirm(clusterID uint64, all bool, made time.Time, period time.Duration) error {
	if own := b.opts.Catalog.Identity().ClusterID; clusterID != 0 && clusterID != own {
		return api.Reject(logv1.Reason_REASON_INVALID_ARGUMENT, "the backup is of cluster %x, and this is cluster %x", clusterID, own)
	}
	b.confirming.Lock()
	defer b.confirming.Unlock()
	newest, now := &b.confirmed.Namespace, time.Now().Unix()
	if all {
		newest = &b.confirmed.Cluster
		allowed := overdueDaily.Seconds()
		if period > 0 {
			allowed = 2*period.Seconds() + overdueMargin.Seconds()
		}
		if made.Unix() >= min(newest.Load(), now) {
			b.confirmed.Overdue.Store(min(made.Unix(), now) + int64(allowed))
		}
	}
	newest.Store(min(max(newest.Load(), made.Unix()), now))
	err := b.opts.Recovery.Dir.Save(confirmedFile, confirmedVersion, confirmedRecord{
		ClusterID: b.opts.Catalog.Identity().ClusterID, Cluster: b.confirmed.Cluster.Load(), Namespace: b.confirmed.Namespace.Load(),
		Overdue: b.confirmed.Overdue.Load(),
	})
	if err != nil {
		b.opts.Log.Warn().Err(err).Msg("cannot store the time of the last backup, so a restart will lose it")
	}
	return nil
}
