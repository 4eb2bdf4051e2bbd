package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/capacity"
	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/migrate"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/etcd/boltfile"
	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
	"github.com/conclavehq/conclave/internal/format/archive"
	conclave "github.com/conclavehq/conclave/sdk"
)

// snapshotFile is the source of a restore: an archive, or etcd's data, which is read once and then
// presented as an archive.
type snapshotFile struct {
	path string
	// One of archive and etcd is set.
	archive *input
	etcd    *boltfile.File
	auth    etcdauth.State
	// bare reports that the file was taken from a data directory of etcd.
	bare bool
}

// openSnapshot opens an unread input in the format keys or etcd. progress gets the number of records
// that were read from a database file.
func openSnapshot(ctx context.Context, in *input, progress func(int64)) (*snapshotFile, error) {
	f := &snapshotFile{path: in.name}
	if in.format == formatEtcd {
		path, err := in.plainPath()
		if err != nil {
			return nil, err
		}
		if f.etcd, err = boltfile.Read(ctx, path, "", progress); err != nil {
			return nil, snapshotFailed(in.name, err)
		}
		f.auth, f.bare = f.etcd.Auth, f.etcd.Size%archive.Align == 0
		return f, nil
	}
	if err := in.retain(); err != nil {
		return nil, err
	}
	reader, err := archive.NewReader(in)
	if err != nil {
		return nil, snapshotFailed(in.name, err)
	}
	if f.archive = in; reader.Header().Protected {
		f.auth = etcdauth.Withheld()
	}
	return f, nil
}

// restoreFile restores a file's users and roles, and then its keys.
func restoreFile(ctx context.Context, a *cli.App, client *conclave.Client, f *snapshotFile, bump int64, hold time.Duration, skipAuth bool, show *output.Progress) (migrate.Contents, migrate.Result, error) {
	users := &authImport{app: a, show: show, client: client, skipAuth: skipAuth}
	defer users.close(ctx)
	defer show.End()
	if f.bare {
		show.End()
		a.Warnf("%s is a database file without a snapshot checksum, and may lack etcd's last writes; `conclave import etcd-data DIR` also reads the WAL", f.path)
	}
	return migrate.Restore{
		Client: client, Open: f.open, Bump: bump, Hold: hold, Report: func(r migrate.Report) { reportProgress(show, r) },
		Admit: func(ctx context.Context) (*conclave.Client, error) { return users.run(ctx, f.auth) },
		Fit:   func(ctx context.Context, size migrate.Size) error { return checkFit(ctx, a, client, size) },
	}.Run(ctx)
}

// uncheckedBytes is the size up to which a snapshot is no larger than one ordinary write.
const uncheckedBytes = 1 << 20

// checkFit rejects keys that would bring the namespace or a node to a limit. Restoring keys needs no permission
// for the cluster, so it only warns if it cannot read the limits.
func checkFit(ctx context.Context, a *cli.App, client *conclave.Client, size migrate.Size) error {
	if size.Memory+size.Disk <= uncheckedBytes {
		return nil
	}
	ctx, cancel := a.WithTimeout(ctx)
	defer cancel()
	target, err := capacity.Of(ctx, client)
	if err != nil {
		a.Warnf("cannot check that the keys fit: %s", cli.Message(err))
		return nil
	}
	err = target.Fit(capacity.Need{What: "the keys", Disk: size.Disk, Memory: func(string) (int64, string) { return size.Memory, "raise its --memory-limit" }})
	if err != nil {
		return fmt.Errorf("nothing was restored: %w", err)
	}
	return nil
}

// open returns the archive from its beginning.
func (f *snapshotFile) open() (io.ReadCloser, error) {
	if f.etcd == nil {
		_, err := f.archive.Seek(0, io.SeekStart)
		return io.NopCloser(f.archive), err
	}
	out, in := io.Pipe()
	go func() {
		_, err := archive.Write(context.Background(), in, archive.Header{
			Namespace: "etcd", Revision: f.etcd.Revision, Made: f.etcd.Made, Program: "etcd",
		}, f.etcd)
		_ = in.CloseWithError(err) // nil is the end
	}()
	return out, nil
}

func (f *snapshotFile) close() {
	if f.etcd != nil {
		_ = f.etcd.Close()
	}
}

// snapshotFailed adds the file's name and a remedy to an error.
func snapshotFailed(path string, err error) error {
	switch {
	case errors.Is(err, archive.ErrForeign):
		return fmt.Errorf("%s is not a snapshot", path)
	case errors.Is(err, archive.ErrVersion):
		return fmt.Errorf("%s: %w; use the version of conclave that wrote it, or a later one", path, err)
	case errors.Is(err, archive.ErrDamaged), errors.Is(err, boltfile.ErrDamaged), errors.Is(err, errCiphertext):
		return fmt.Errorf("%s: %w; nothing was restored from it", path, err)
	}
	return err
}
