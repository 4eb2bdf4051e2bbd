package system

import (
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// endWithParent leaves no server behind when this program is killed.
func endWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}

// ProcessCPU reads the CPU-time clock of a process.
func ProcessCPU(pid int) (time.Duration, error) {
	const schedulerClock = 2 // see clock_getcpuclockid(3)
	var now unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &now)
	return time.Duration(now.Nano()), err
}

// settleDisk waits until the kernel has written what earlier runs left, or deleted. That work stalls
// the fsync of every process for up to several hundred milliseconds.
func settleDisk() { unix.Sync() }
