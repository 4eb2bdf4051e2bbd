package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/archive"
	"github.com/conclavehq/conclave/internal/backup"
	conclave "github.com/conclavehq/conclave/sdk"
)

// backupJSON describes a backup of a whole cluster.
type backupJSON struct {
	Cluster string    `json:"cluster_id"`
	Shards  int       `json:"shards"`
	Size    int64     `json:"total_size"`
	Made    time.Time `json:"made"`
	Program string    `json:"made_by"`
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
		c := s.contents
		all := savedNamespaceJSON{Jobs: c.Jobs, snapshotJSON: snapshotJSON{
			Hash: fmt.Sprintf("%016x", c.Sum), Revision: c.Revision, Keys: c.Keys, Leases: c.Leases, Size: s.size,
			Namespace: ns.Name, Cluster: cluster, Made: s.header.Made, Program: s.header.Program,
		}}
		return all, savedNamespaceHead, append(all.row(), fmt.Sprint(all.Jobs))
	}
	all := backupJSON{cluster, len(s.header.Shards), s.size, s.header.Made, s.header.Program}
	return all, backupHead, []string{all.Cluster, fmt.Sprint(all.Shards), output.FormatSize(all.Size), output.FormatTime(all.Made), all.Program}
}

// text summarizes the backup.
func (s savedBackup) text(path string) string {
	if ns := s.header.Namespace; ns != nil {
		return fmt.Sprintf("saved namespace %s at revision %d, with %d keys, %d leases and %d jobs, to %s (%s)",
			ns.Name, s.contents.Revision, s.contents.Keys, s.contents.Leases, s.contents.Jobs, path, output.FormatSize(s.size))
	}
	return fmt.Sprintf("saved the whole cluster, %d shards, to %s (%s)", len(s.header.Shards), path, output.FormatSize(s.size))
}

func (s savedBackup) result(path string) output.Result {
	data, head, row := s.describe()
	return output.Single(data, s.text(path), head, row...)
}

// writeVerified verifies the backup that write produces, so that no corrupt one is kept.
func writeVerified(out io.Writer, write func(io.Writer) error) (saved savedBackup, err error) {
	checked, check := io.Pipe()
	result := make(chan error, 1)
	go func() {
		var err error
		saved, err = readBackup(checked)
		_ = checked.CloseWithError(err)
		result <- err
	}()
	err = write(io.MultiWriter(out, check))
	_ = check.CloseWithError(err) // nil is the end
	err = cmp.Or(err, <-result)   // If the check fails first, write gets that error.
	return saved, err
}

// saveBackup saves a namespace or the whole cluster.
func saveBackup(ctx context.Context, a *cli.App, client *conclave.Client, s *saving, path string) (output.Result, error) {
	var saved savedBackup
	err := writeAtomically(a, path, func(out io.Writer, _ string) (err error) {
		show := a.NewProgress()
		defer show.End()
		progress := func(done, remaining int64) { show.Bytes("saving", done, done+remaining) }
		saved, err = writeVerified(out, func(out io.Writer) error {
			if s.all {
				return client.Backup(ctx, out, progress)
			}
			return client.BackupNamespace(ctx, out, conclave.Revision(s.from), progress)
		})
		if err != nil && isOlder(ctx, client) {
			return errors.New("the nodes' version does not support full backups; upgrade them, or save only the keys with --format keys")
		}
		return err
	})
	if err == nil && !s.all {
		// The file is complete, and worth keeping without this.
		scope, failed := scopeOf(ctx, a, client, formatAll)
		if failed != nil {
			scope.omitted = []string{"any users, roles and other namespaces"}
		}
		warnOmitted(a, s, scope.omitted)
	}
	return saved.result(path), err
}

// isOlder reports whether the cluster's version predates backups. A failed stream does not reveal
// that, so it probes a call that was added together with namespace backups.
func isOlder(ctx context.Context, client *conclave.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_, err := client.Rate("any").Info(ctx)
	return errors.Is(err, conclave.ErrNotUpgraded)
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

// restoreNamespace restores the backup of a namespace.
func restoreNamespace(ctx context.Context, a *cli.App, path string, bump int64, needsAuth bool) error {
	if err := a.Probe(ctx, "snapshot restore", func(ctx context.Context, c *conclave.Client) error {
		_, _, err := c.Members(ctx) // the namespace need not exist
		return err
	}); err != nil {
		return err
	}
	client, err := a.Dial(ctx)
	if err != nil {
		return err
	}
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	show := a.NewProgress()
	defer show.End()
	if needsAuth {
		if err := requireAuth(ctx, a, client, "the snapshot of a namespace has no users"); err != nil {
			return err
		}
	}
	counted := &countingReader{in: in, each: func(done int64) { show.Bytes("restoring", done, info.Size()) }}
	revision, err := client.RestoreNamespace(ctx, counted, bump)
	show.End()
	switch {
	case ctx.Err() != nil:
		return cli.Exit(cli.ExitFailed, "interrupted; nothing was restored")
	case errors.Is(err, conclave.ErrNamespaceNotEmpty):
		return fmt.Errorf("namespace %s is in use; set --namespace to a new name, which will be created", a.NamespaceName())
	case err != nil:
		return err
	}
	return a.PrintOne(map[string]any{"namespace": a.NamespaceName(), "revision": revision},
		fmt.Sprintf("restored namespace %s, which is at revision %d now; all holds were released", a.NamespaceName(), revision),
		[]string{"NAMESPACE", "REVISION"}, a.NamespaceName(), fmt.Sprint(revision))
}

// BackupHeader returns the header of a backup file, or nil if the file is a snapshot in another
// format.
func BackupHeader(path string) (*backup.Header, error) {
	in, err := os.Open(path)
	if path == "-" && errors.Is(err, os.ErrNotExist) {
		return nil, cli.UsageErrorf("cannot read a snapshot from standard input: it is read more than once, so save it to a file first")
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = in.Close() }()
	if info, err := in.Stat(); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file; a snapshot is read more than once, so save it to a file first", path)
	}
	r, err := backup.NewReader(in)
	if errors.Is(err, backup.ErrForeign) {
		// A keys-only file has a different header. A file with neither header is not a snapshot.
		if _, err := in.Seek(0, io.SeekStart); err != nil {
			return nil, err
		}
		if _, err := archive.NewReader(in); errors.Is(err, archive.ErrForeign) {
			return nil, snapshotFailed(path, err)
		}
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	header := r.Header()
	return &header, nil
}

// showBackup checks a backup and shows what is in it.
func showBackup(a *cli.App, path string) error {
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	found, err := readBackup(in)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	data, head, row := found.describe()
	return a.Print(output.Result{Data: data, Header: head, Rows: [][]string{row}})
}
