package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/conclavehq/conclave/internal/archive"
	"github.com/conclavehq/conclave/internal/boltfile"
)

// snapshotFile is a file to restore from: an archive, or a database file of etcd, which is
// read once and then given as an archive.
type snapshotFile struct {
	path string
	etcd *boltfile.File // nil for an archive
}

// openSnapshot finds out what a file is. progress gets the number of records that were read
// from a database file.
func openSnapshot(ctx context.Context, path string, progress func(int64)) (*snapshotFile, error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	_, err = archive.NewReader(in)
	_ = in.Close()
	f := &snapshotFile{path: path}
	if errors.Is(err, archive.ErrBolt) {
		if f.etcd, err = boltfile.Read(ctx, path, "", progress); err != nil {
			return nil, err
		}
	}
	return f, nil // the error of an archive comes with its reader
}

// open returns the archive from its beginning.
func (f *snapshotFile) open() (io.ReadCloser, error) {
	if f.etcd == nil {
		return os.Open(f.path)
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

// snapshotFailed adds to an error which file it is about, and what to do.
func snapshotFailed(path string, err error) error {
	switch {
	case errors.Is(err, archive.ErrForeign):
		return fmt.Errorf("%s is not a snapshot", path)
	case errors.Is(err, archive.ErrVersion):
		return fmt.Errorf("%s: %w; use the version of conclave that wrote it, or a later one", path, err)
	case errors.Is(err, archive.ErrDamaged), errors.Is(err, boltfile.ErrDamaged):
		return fmt.Errorf("%s: %w; nothing was restored from it", path, err)
	}
	return err
}
