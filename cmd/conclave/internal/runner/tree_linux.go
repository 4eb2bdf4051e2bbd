package runner

import (
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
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

// processes returns all processes that this user can see.
func processes() []process {
	entries, _ := os.ReadDir("/proc") // without it, the system does not list processes
	var all []process
	for _, entry := range entries {
		id, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		line, err := os.ReadFile("/proc/" + entry.Name() + "/stat")
		if err != nil {
			continue // it has exited
		}
		// ID (NAME) STATE PARENT ...: the name may contain anything.
		rest := strings.Fields(string(line[strings.LastIndexByte(string(line), ')')+1:]))
		if len(rest) < 2 {
			continue
		}
		p := process{id: id, ended: rest[0] == "Z" || rest[0] == "X", stopped: rest[0] == "T"}
		p.parent, _ = strconv.Atoi(rest[1])
		all = append(all, p)
	}
	return all
}
