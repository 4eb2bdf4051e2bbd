package logfile

import (
	"syscall"

	"github.com/cockroachdb/pebble/vfs"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// spareFiles is how many files must fit on the disk for one to be reserved. A new log creates several within its first
// megabytes, which would fill a disk that is already low.
const spareFiles = 5

// reserve extends a new file with zeros. If the disk has little space or the file system
// does not support it, the file stays empty and grows as it is written.
func reserve(name string, fd uintptr, size int64) {
	if free, _, err := fileutil.DiskSpace(name); err == nil && free < spareFiles*size {
		return
	}
	if err := syscall.Fallocate(int(fd), 0, 0, size); err != nil {
		_ = syscall.Ftruncate(int(fd), 0) // some file systems reserve what there is
	}
}

// beginWriting has the kernel start to write its cached pages of a file, and does not
// wait.
func beginWriting(fd uintptr) error {
	const write = 0x2
	err := syscall.SyncFileRange(int(fd), 0, 0, write)
	if err == syscall.ENOSYS || err == syscall.EINVAL || err == syscall.ESPIPE { // not on this file system
		return nil
	}
	return err
}

// syncData makes a file's content durable, with the metadata needed to read it.
func syncData(_ vfs.File, fd uintptr) error { return syscall.Fdatasync(int(fd)) }
