// Package logfile is the file system of the Raft log. It reports failed and slow writes, delays the retries
// of failed reads, and gives the files of log entries their full size when they are created.
//
// Writing into a file of full size does not change its metadata, so a sync is mostly
// one write to the disk. If a file grows, each sync also writes its size to the file
// system's journal. Pebble itself reserves the space but does not set the size, and it
// reuses files. So without this package, the first use of each file would be slow; with
// it, the log takes no more space.
//
// Pebble treats zeros at the end of the last file as the end of the log, like the old
// content of a reused file. Earlier files end with a mark.
package logfile

import (
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/vfs"
)

// BufferBytes is the most that one file has of the log, and one table in memory.
const BufferBytes = 32 << 20

// fileBytes is the initial size of a file: what Pebble reserves for it, a tenth more
// than a table. Few files grow beyond it.
const fileBytes = BufferBytes + BufferBytes/10

// logDir is the prefix of the name of Dragonboat's log directory.
const logDir = "logdb-"

// Dragonboat opens the log with the default file system of its version of Pebble, and
// panics if it is given another one. So this replaces the default before anything uses
// it.
func init() { vfs.Default = fileSystem{vfs.Default} }

// fileSystem wraps a file system: it creates log files with their full size,
// reports failed and slow writes to the log's directory, and delays failed reads.
type fileSystem struct{ vfs.FS }

// Create implements vfs.FS.
func (f fileSystem) Create(name string) (vfs.File, error) {
	file, err := f.FS.Create(name)
	if open, ok := file.(interface{ Fd() uintptr }); ok && err == nil && isLog(name) {
		reserve(name, open.Fd(), fileBytes)
	}
	return opened(name, file, err)
}

// ReuseForWrite implements vfs.FS.
func (f fileSystem) ReuseForWrite(old, name string) (vfs.File, error) {
	file, err := f.FS.ReuseForWrite(old, name)
	return opened(name, file, err)
}

// opened wraps a file opened for writing, or reports the error.
func opened(name string, file vfs.File, err error) (vfs.File, error) {
	switch {
	case !inLog(name):
		return file, err
	case err != nil:
		return nil, reportedCreation(err)
	}
	return watched(name, file), nil
}

// OpenDir implements vfs.FS.
func (f fileSystem) OpenDir(name string) (vfs.File, error) {
	dir, err := f.FS.OpenDir(name)
	if err != nil || !strings.HasPrefix(filepath.Base(name), logDir) {
		return dir, err
	}
	return watchedFile{dir, filepath.Base(name)}, nil
}

// inLog reports whether a file is in the log's directory, and isLog whether it has log
// entries.
func inLog(name string) bool {
	return strings.HasPrefix(filepath.Base(filepath.Dir(name)), logDir)
}

func isLog(name string) bool { return filepath.Ext(name) == ".log" && inLog(name) }
