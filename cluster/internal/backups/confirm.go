package backups

import (
	"errors"
	"io/fs"
	"time"

	"github.com/conclavehq/conclave/internal/stats"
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

// Confirm records that a client has stored a backup of the cluster, or of a namespace.
func (b *Backups) Confirm(all bool, made time.Time, period time.Duration) {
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
}
