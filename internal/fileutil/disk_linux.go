package fileutil

import (
	"crypto/sha256"
	"fmt"
	"os"
	"sync"
	"syscall"
)

var bootID = sync.OnceValues(func() ([]byte, error) { return os.ReadFile("/proc/sys/kernel/random/boot_id") })

// DiskID identifies the file system of a path among those of all machines, until the next reboot.
// Containers that share a volume get the same ID. It is empty if it cannot be determined.
func DiskID(path string) string {
	var file syscall.Stat_t
	boot, err := bootID()
	if err != nil || syscall.Stat(path, &file) != nil {
		return ""
	}
	sum := sha256.Sum256(fmt.Append(nil, boot, file.Dev))
	return fmt.Sprintf("%x", sum[:8])
}

// DiskSpace returns how many bytes this process can still write to a directory's file
// system, and its total size.
func DiskSpace(dir string) (free, total int64, err error) {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil {
		return 0, 0, err
	}
	free, total = spaceOf(&fs)
	return free, total, nil
}

// spaceOf counts in fragments, as statfs(2) does: on some file systems, Bsize is many of
// them, the preferred size of a read.
func spaceOf(fs *syscall.Statfs_t) (free, total int64) {
	unit := int64(fs.Frsize)
	if unit == 0 { // Linux before 2.6
		unit = int64(fs.Bsize)
	}
	return int64(fs.Bavail) * unit, int64(fs.Blocks) * unit
}
