package store

import (
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// blobFS ends the process when a blob file cannot be written, as Pebble's background error does for
// a table. Pebble v2.1 would dereference nil if the file's last write, sync or close failed.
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
