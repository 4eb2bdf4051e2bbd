package logfile

import (
	"errors"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"github.com/cockroachdb/pebble/vfs"

	"github.com/conclavehq/conclave/internal/callstack"
)

// onFailure is called with the error of a failed write to the log.
var onFailure atomic.Pointer[func(error)]

// OnFailure sets the function that is called with the error of each failed write to the
// log's directory, on the goroutine that wrote. Pebble would panic, or return the error
// to the next writer, which may be a goroutine of the engine that panics; report can
// end the process with a sentence instead (promise S3). A later call replaces the
// function.
func OnFailure(report func(error)) { onFailure.Store(&report) }

// reported passes err to onFailure, unless it is nil, and returns it.
func reported(err error) error {
	if report := onFailure.Load(); err != nil && report != nil {
		(*report)(err)
	}
	return err
}

// reportedCreation is reported for a file that could not be created. It does not report
// errors of the setup, e.g. missing permissions: opening the log returns those.
func reportedCreation(err error) error {
	for _, early := range []error{fs.ErrNotExist, fs.ErrExist, fs.ErrPermission} {
		if errors.Is(err, early) {
			return err
		}
	}
	return reported(err)
}

// watchedFile is a table, a manifest or the directory of the log. It reports its failed
// and slow writes.
type watchedFile struct {
	vfs.File
	name string // without its directory
}

// Write implements vfs.File.
func (f watchedFile) Write(p []byte) (int, error) {
	defer begin("write", f.name)()
	n, err := f.File.Write(p)
	return n, reported(err)
}

// Sync implements vfs.File.
func (f watchedFile) Sync() error {
	defer begin("sync", f.name)()
	return reported(f.File.Sync())
}

// openFile is a file of log entries or a table of them. It hides its file descriptor,
// so that Pebble syncs it through this package.
type openFile struct {
	watchedFile
	fd      uintptr
	entries bool // it has log entries: callers wait for each of its syncs
}

// Sync implements vfs.File. Like Pebble, it does not sync the file's metadata. A sync
// in the middle of a table need not be durable: it only starts writing to disk, so that
// the final sync is shorter.
func (f openFile) Sync() error {
	if !f.entries && midTable() {
		return reported(beginWriting(f.fd))
	}
	defer begin("syncdata", f.name)()
	return reported(syncData(f.File, f.fd))
}

// midTable reports whether Pebble syncs a table while writing it, as it does every 512
// KiB, so the cost of looking at the stack does not matter. If Pebble renamed the
// function, tables would only be synced more often than necessary.
func midTable() bool { return callstack.Has(".(*syncingFile).maybeSync") }

// watched wraps a file of the log's directory.
func watched(name string, file vfs.File) vfs.File {
	plain := watchedFile{file, filepath.Base(name)}
	if open, ok := file.(interface{ Fd() uintptr }); ok {
		return openFile{plain, open.Fd(), isLog(name)}
	}
	return plain
}
