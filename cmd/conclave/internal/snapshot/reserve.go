package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/format/archive"
	conclave "github.com/conclavehq/conclave/sdk"
)

// checkEvery is how many bytes are written between two checks of the free disk space.
const checkEvery = 1 << 20

// reserve keeps a save out of the disk space that the nodes need. It does not limit other disks.
type reserve struct {
	app *cli.App
	// bytes has the space that must stay free, by the IDs of fileutil.DiskIDs.
	bytes map[string]int64
	// expendable are the files that may be deleted to free space, oldest first.
	expendable []string
}

// refresh asks the cluster for its reserves. If that fails, the last known ones apply.
func (r *reserve) refresh(ctx context.Context, client *conclave.Client) {
	ctx, cancel := r.app.WithTimeout(ctx)
	defer cancel()
	if view, err := client.ClusterView(ctx); err == nil {
		r.bytes = view.DiskReserves
	} else {
		r.app.Warnf("cannot check whether a node needs space on this disk: %s", cli.Message(err))
	}
}

// ensure returns nil if size bytes can be added to the disk of path. It deletes expendable files if
// necessary, but none unless that is enough.
func (r *reserve) ensure(path string, size int64) error {
	var reserved int64
	_, sharing := fileutil.DiskIDs(path)
	for _, id := range sharing {
		reserved = max(reserved, r.bytes[id])
	}
	if reserved == 0 {
		return nil
	}
	for {
		free, _, err := fileutil.DiskSpace(path)
		if err != nil || free-size >= reserved {
			return err
		}
		if free+totalSize(r.expendable)-size < reserved {
			return fmt.Errorf("the snapshot does not fit: a node uses the same disk, and needs %s of it free (see --min-free-space); "+
				"save to another disk, delete old backups or other files, or enlarge the disk", output.FormatSize(reserved))
		}
		oldest := r.expendable[0]
		r.expendable = r.expendable[1:]
		if err := os.Remove(oldest); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		r.app.Warnf("deleted %s early, because a node needs the disk space; lower --keep, or save to another disk", oldest)
	}
}

func totalSize(files []string) (bytes int64) {
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// writer returns a writer to a file that fails instead of using the reserve.
func (r *reserve) writer(file *os.File) io.Writer { return &reserveWriter{reserve: r, file: file} }

type reserveWriter struct {
	reserve *reserve
	file    *os.File
	// allowed is how many more bytes the last check covers.
	allowed int
}

func (w *reserveWriter) Write(data []byte) (int, error) {
	if len(data) > w.allowed {
		size := max(len(data), checkEvery)
		if err := w.reserve.ensure(w.file.Name(), int64(size)); err != nil {
			return 0, err
		}
		w.allowed = size
	}
	w.allowed -= len(data)
	return w.file.Write(data)
}

// reserveSource is the source of a database file in dir, which is written once all keys are sorted.
// It fails as soon as that file would use the reserve.
type reserveSource struct {
	archive.Source
	reserve *reserve
	dir     string
	size    int64
}

// Keys implements archive.Source.
func (s *reserveSource) Keys(ctx context.Context, from []byte) ([]archive.Key, bool, error) {
	const perKey = 64 // revisions, lease and framing
	page, more, err := s.Source.Keys(ctx, from)
	if err != nil {
		return nil, false, err
	}
	for _, key := range page {
		s.size += int64(len(key.Key) + len(key.Value) + perKey)
	}
	return page, more, s.reserve.ensure(s.dir, 2*s.size) // the file's pages can be half empty
}
