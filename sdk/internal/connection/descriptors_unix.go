//go:build unix

package connection

import (
	"math"
	"syscall"
)

// maxDescriptors returns how many files the process may have open.
func maxDescriptors() int64 {
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return math.MaxInt32
	}
	return int64(min(files.Cur, math.MaxInt32))
}
