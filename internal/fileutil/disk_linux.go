package fileutil

import "golang.org/x/sys/unix"

// DiskSpace returns how many bytes this process can still write to a directory's file
// system, and its total size.
func DiskSpace(dir string) (free, total int64, err error) {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return 0, 0, err
	}
	free, total = spaceOf(&fs)
	return free, total, nil
}

// spaceOf counts in fragments, as statfs(2) does: on some file systems, Bsize is many of
// them, the preferred size of a read.
func spaceOf(fs *unix.Statfs_t) (free, total int64) {
	unit := int64(fs.Frsize)
	if unit == 0 { // Linux before 2.6
		unit = int64(fs.Bsize)
	}
	return int64(fs.Bavail) * unit, int64(fs.Blocks) * unit
}
