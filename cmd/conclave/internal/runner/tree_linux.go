package runner

import (
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// adoptsOrphans says that processes remain descendants of this program when their parent exits.
const adoptsOrphans = true

// tie makes the kernel kill the command if this program is killed, and reparent orphaned processes
// to this program. The caller must call done after the command has exited.
func tie(cmd *exec.Cmd) (done func()) {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // since Linux 3.4
	// The kernel does not do so for programs that change their user, such as sudo.
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	// It kills the command when the thread that started it ends.
	runtime.LockOSThread()
	return runtime.UnlockOSThread
}
