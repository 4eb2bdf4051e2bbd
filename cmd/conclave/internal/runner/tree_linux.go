package runner

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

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
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	var all []process
	for _, file := range files {
		line, err := os.ReadFile(file)
		if err != nil {
			continue // it has exited
		}
		// ID (NAME) STATE PARENT ...: the name may contain anything.
		id, _, _ := strings.Cut(string(line), " ")
		rest := strings.Fields(string(line[strings.LastIndexByte(string(line), ')')+1:]))
		if len(rest) < 2 {
			continue
		}
		p := process{ended: rest[0] == "Z" || rest[0] == "X", stopped: rest[0] == "T"}
		p.id, _ = strconv.Atoi(id)
		p.parent, _ = strconv.Atoi(rest[1])
		all = append(all, p)
	}
	return all
}
