package snapshot

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/format/backup"
	conclave "github.com/conclavehq/conclave/sdk"
)

// backupJSON describes a backup of a whole cluster.
type backupJSON struct {
	Cluster string    `json:"cluster_id"`
	Shards  int       `json:"shards"`
	Size    int64     `json:"total_size"`
	Made    time.Time `json:"made"`
	Program string    `json:"made_by"`
	Users   int       `json:"total_users"`
	Roles   int       `json:"total_roles"`

	Namespaces []listedJSON `json:"namespaces"`
}

// listedJSON describes a namespace in a backup of a whole cluster.
type listedJSON struct {
	Name       string `json:"name"`
	Revision   int64  `json:"revision"`
	Keys       int64  `json:"total_keys"`
	Leases     int64  `json:"total_leases"`
	Jobs       int64  `json:"total_jobs"`
	MaxBytes   int64  `json:"max_bytes"`
	MaxWrites  int64  `json:"max_writes"`
	OwnShard   bool   `json:"own_shard"`
	Incomplete bool   `json:"incomplete,omitempty"`
}

// savedNamespaceJSON describes a backup of one namespace.
type savedNamespaceJSON struct {
	snapshotJSON
	Jobs int64 `json:"total_jobs"`
}

var (
	backupHead         = []string{"CLUSTER", "SHARDS", "TOTAL SIZE", "MADE", "MADE BY"}
	savedNamespaceHead = append(snapshotHead[:len(snapshotHead):len(snapshotHead)], "TOTAL JOBS")
)

// savedBackup is what was read of a backup.
type savedBackup struct {
	header   backup.Header
	contents backup.Contents
	size     int64
}

// readBackup reads and checks a whole backup.
func readBackup(in io.Reader) (s savedBackup, err error) {
	counted := &countingReader{in: in}
	r, err := backup.NewReader(counted)
	if err != nil {
		return s, err
	}
	s.contents, err = r.Count()
	s.header, s.size = r.Header(), counted.bytes
	return s, err
}

// describe returns the backup as data, with the names of its columns.
func (s savedBackup) describe() (data any, head, row []string) {
	cluster := fmt.Sprintf("%x", s.header.Cluster)
	if ns := s.header.Namespace; ns != nil {
		c := s.contents.Namespaces[0]
		all := savedNamespaceJSON{Jobs: c.Jobs, snapshotJSON: snapshotJSON{
			Hash: fmt.Sprintf("%016x", s.contents.Sum), Revision: c.Revision, Keys: c.Keys, Leases: c.Leases, Size: s.size,
			Namespace: ns.Name, Cluster: cluster, Made: s.header.Made, Program: s.header.Program,
		}}
		return all, savedNamespaceHead, append(all.row(), fmt.Sprint(all.Jobs))
	}
	all := backupJSON{cluster, len(s.header.Shards), s.size, s.header.Made, s.header.Program, s.contents.Users, s.contents.Roles, nil}
	for _, ns := range s.contents.Namespaces {
		all.Namespaces = append(all.Namespaces, listedJSON{ns.Name, ns.Revision, ns.Keys, ns.Leases, ns.Jobs, ns.MaxBytes, ns.MaxWrites, ns.OwnShard, ns.Incomplete})
	}
	return all, backupHead, []string{all.Cluster, fmt.Sprint(all.Shards), output.FormatSize(all.Size), output.FormatTime(all.Made), all.Program}
}

// text summarizes the backup.
func (s savedBackup) text(path string) string {
	if s.header.Namespace != nil {
		ns := s.contents.Namespaces[0]
		return fmt.Sprintf("saved namespace %s at revision %d, with %d keys, %d leases and %d jobs, to %s (%s)",
			ns.Name, ns.Revision, ns.Keys, ns.Leases, ns.Jobs, path, output.FormatSize(s.size))
	}
	return fmt.Sprintf("saved the whole cluster, %d shards, to %s (%s)", len(s.header.Shards), path, output.FormatSize(s.size))
}

func (s savedBackup) result(path string) output.Result {
	data, head, row := s.describe()
	return output.Single(data, s.text(path), head, row...)
}

// confirm makes a stored backup count as a success.
func (s savedBackup) confirm(ctx context.Context, a *cli.App, period time.Duration) error {
	return a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
		return c.ConfirmBackup(ctx, conclave.StoredBackup{All: s.header.Namespace == nil, ClusterID: s.header.Cluster, Made: s.header.Made, Period: period})
	})
}

// countingReader counts the bytes read and reports the total to each, if that is set.
type countingReader struct {
	in    io.Reader
	bytes int64
	each  func(done int64)
}

func (c *countingReader) Read(into []byte) (int, error) {
	n, err := c.in.Read(into)
	c.bytes += int64(n)
	if c.each != nil {
		c.each(c.bytes)
	}
	return n, err
}
