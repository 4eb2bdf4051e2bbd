package store

import "github.com/cockroachdb/pebble/v2/vfs"

// directoryFS makes a failed fsync of a directory fatal (promise S3). When Pebble v2.1 changes its manifest or
// format, it would instead panic without calling Options.Fatal.
type directoryFS struct {
	vfs.FS
	log *logger
}

// OpenDir implements vfs.FS.
func (d directoryFS) OpenDir(name string) (vfs.File, error) {
	dir, err := d.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return directory{dir, d.log}, nil
}

// Unwrap implements vfs.FS.
func (d directoryFS) Unwrap() vfs.FS { return d.FS }

type directory struct {
	vfs.File
	log *logger
}

// Sync implements vfs.File.
func (d directory) Sync() error {
	err := d.File.Sync()
	if err != nil {
		d.log.Fatalf("%v", err)
	}
	return err
}
