package seed

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// Clone makes a durable copy of the directory of a closed state machine. Table files never
// change, so they are linked where the file system allows it, and take no further space.
func Clone(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := fileutil.MkdirAll(to); err != nil {
		return err
	}
	for _, e := range entries {
		if err := cloneEntry(e, filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return fileutil.SyncDir(to)
}

func cloneEntry(e fs.DirEntry, from, to string) error {
	if e.IsDir() {
		return Clone(from, to)
	}
	if ext := filepath.Ext(from); (ext == ".sst" || ext == ".blob") && os.Link(from, to) == nil {
		return nil
	}
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Sync(), out.Close())
}
