package fileutil

import (
	"syscall"
	"testing"
)

// A file system whose reads are best in larger pieces has no more room for it.
func TestRoomIsCountedInFragments(t *testing.T) {
	free, total := spaceOf(&syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Bavail: 10, Blocks: 100})
	if free != 10*4096 || total != 100*4096 {
		t.Errorf("%d of %d bytes are free", free, total)
	}
}
