package snapshot

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/format/archive"
)

const snapshotHelp = `Back up and restore a namespace or the whole cluster. A namespace can be restored into any
running cluster, also from a cluster backup. A whole backup is restored as a new cluster.

A snapshot is a point-in-time copy of all state: keys with their history, leases, locks,
elections, jobs and services.

"status" and "restore" also read snapshots of any etcd 3. "save --format etcd" writes a
snapshot that etcdutl can restore into etcd. So does etcdctl against a Conclave endpoint,
unless there are jobs or schedules.`

const snapshotExample = `  conclave snapshot save --all backup.db
  conclave snapshot status backup.db -w table
  conclave snapshot restore backup.db --from-namespace default -n restored`

func newSnapshotCommand(a *cli.App) *cobra.Command {
	group := cli.NewGroup("snapshot", "Back up and restore a namespace or the cluster", snapshotHelp,
		newSnapshotSaveCommand(a), newSnapshotStatusCommand(a), newSnapshotRestoreCommand(a))
	group.Example = snapshotExample
	return group
}

type snapshotJSON struct {
	Hash      string    `json:"hash"`
	Revision  int64     `json:"revision"`
	Keys      int64     `json:"total_keys"`
	Leases    int64     `json:"total_leases"`
	Size      int64     `json:"total_size"`
	Namespace string    `json:"namespace"`
	Cluster   string    `json:"cluster_id"`
	Made      time.Time `json:"made"`
	Program   string    `json:"made_by"`
}

var snapshotHead = []string{"HASH", "REVISION", "TOTAL KEYS", "TOTAL LEASES", "TOTAL SIZE", "NAMESPACE", "MADE", "MADE BY"}

func snapshotOf(h archive.Header, s archive.Summary) snapshotJSON {
	return snapshotJSON{
		Hash: fmt.Sprintf("%016x", s.Digest), Revision: h.Revision, Keys: s.Keys, Leases: s.Leases, Size: s.Bytes,
		Namespace: h.Namespace, Cluster: fmt.Sprintf("%x", h.Cluster), Made: h.Made, Program: h.Program,
	}
}

func (s snapshotJSON) row() []string {
	return []string{
		s.Hash, fmt.Sprint(s.Revision), fmt.Sprint(s.Keys), fmt.Sprint(s.Leases), output.FormatSize(s.Size), s.Namespace, output.FormatTime(s.Made), s.Program,
	}
}
