package store

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// blobFS reports a blob file that is damaged or cannot be written, as Pebble's events do for a
// table. Pebble v2.1 would panic without naming the file.
type blobFS struct {
	vfs.FS
	log *logger
}

// Create implements vfs.FS.
func (b blobFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := b.FS.Create(name, category)
	if err != nil || filepath.Ext(name) != ".blob" {
		return file, err
	}
	return blobFile{file, b.log}, nil
}

// Open implements vfs.FS. It checks a blob file's footer before Pebble does, because a panic in a
// compaction cannot be recovered.
func (b blobFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if filepath.Ext(name) == ".blob" {
		err := checkFooter(b.FS, name)
		if pebble.IsCorruptionError(err) || errors.Is(err, fs.ErrNotExist) {
			b.log.damage("damaged data: %s: %v", name, err)
			return nil, ErrDamaged
		}
		if err != nil {
			return nil, err
		}
	}
	file, err := b.FS.Open(name, opts...)
	if ext := filepath.Ext(name); err != nil || ext != ".blob" && ext != ".sst" {
		return file, err
	}
	return checkedFile{file, name, b.log}, nil
}

func checkFooter(disk vfs.FS, name string) error {
	file, err := disk.Open(name)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(file)
	if err != nil {
		return errors.Join(err, file.Close())
	}
	reader, err := blob.NewFileReader(context.Background(), readable, blob.FileReaderOptions{})
	if err != nil {
		_ = file.Close() // it was only read
		return err
	}
	return reader.Close()
}

// Unwrap implements vfs.FS.
func (b blobFS) Unwrap() vfs.FS { return b.FS }

type blobFile struct {
	vfs.File
	log *logger
}

func (f blobFile) check(err error) error {
	if err != nil {
		f.log.Fatalf("background write: %v", err)
	}
	return err
}

// Write implements vfs.File.
func (f blobFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	return n, f.check(err)
}

// Sync implements vfs.File.
func (f blobFile) Sync() error { return f.check(f.File.Sync()) }

// SyncData implements vfs.File.
func (f blobFile) SyncData() error { return f.check(f.File.SyncData()) }

// SyncTo implements vfs.File.
func (f blobFile) SyncTo(length int64) (fullSync bool, err error) {
	fullSync, err = f.File.SyncTo(length)
	return fullSync, f.check(err)
}

// Close implements vfs.File.
func (f blobFile) Close() error { return f.check(f.File.Close()) }
