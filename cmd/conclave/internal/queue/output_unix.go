//go:build linux || darwin

package queue

import (
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// outputError returns why an output accepts no more data: its reader has exited, or its device is
// full. It writes nothing.
func outputError(w io.Writer) (problem error) {
	file, ok := w.(*os.File)
	if !ok {
		return nil
	}
	info, statErr := file.Stat()
	raw, rawErr := file.SyscallConn()
	if statErr != nil || rawErr != nil {
		return nil // unknown
	}
	err := raw.Control(func(fd uintptr) {
		switch mode := info.Mode(); {
		case mode.IsRegular():
			var fs unix.Statfs_t
			if unix.Fstatfs(int(fd), &fs) == nil && fs.Blocks > 0 && fs.Bavail == 0 {
				problem = syscall.ENOSPC
			}
		case mode&(os.ModeNamedPipe|os.ModeSocket) != 0:
			polled := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
			if _, err := unix.Poll(polled, 0); err == nil && polled[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0 {
				problem = syscall.EPIPE
			}
		default:
			if full, err := os.Stat("/dev/full"); err == nil && os.SameFile(info, full) {
				problem = syscall.ENOSPC
			}
		}
	})
	if err != nil {
		return err
	}
	return problem
}
