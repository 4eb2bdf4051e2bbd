//go:build unix

package connlimit

import (
	"math"
	"syscall"
)

// descriptors returns how many files and connections the process may have open.
func descriptors() int {
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil || uint64(files.Cur) > math.MaxInt32 {
		return math.MaxInt32
	}
	return int(files.Cur)
}
