//go:build unix

package runner

import (
	"context"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/conclavehq/conclave/cmd/conclave/internal/runner/process"
	"github.com/conclavehq/conclave/internal/pause"
)

// endTimeout limits the wait for a probe's processes, which may belong to another user.
const endTimeout = time.Second

func shellCommand(ctx context.Context, line string) *exec.Cmd {
	return sessionCommand(ctx, "/bin/sh", "-c", line)
}

// sessionCommand returns a command that is killed when ctx is done. It has its own session, which also
// identifies the processes that change their group, as timeout(1) does.
func sessionCommand(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error {
		for _, p := range sessionOf(cmd) {
			signalTo(p.ID, syscall.SIGKILL)
		}
		signalTo(-cmd.Process.Pid, syscall.SIGKILL) // the system may not list processes
		return cmd.Process.Kill()
	}
	return cmd
}

// sessionOf returns the processes of a sessionCommand's session, and their descendants.
func sessionOf(cmd *exec.Cmd) (members []process.Info) {
	outside := map[int][]process.Info{} // by parent
	for _, p := range process.List() {
		if session, err := unix.Getsid(p.ID); err == nil && session == cmd.Process.Pid {
			members = append(members, p)
		} else {
			outside[p.Parent] = append(outside[p.Parent], p)
		}
	}
	for i := 0; i < len(members); i++ {
		members = append(members, outside[members[i].ID]...)
	}
	return members
}

// endLeftovers kills the processes of a sessionCommand that has exited.
func endLeftovers(cmd *exec.Cmd) {
	ctx, cancel := context.WithTimeout(context.Background(), endTimeout)
	defer cancel()
	for running := true; running; running = running && pause.For(ctx, time.Millisecond) {
		running = false
		members := sessionOf(cmd)
		signalTo(-cmd.Process.Pid, syscall.SIGKILL) // a listing misses a process that keeps replacing itself
		for _, p := range members {
			if !p.Ended {
				running = true
				signalTo(p.ID, syscall.SIGKILL)
			}
		}
	}
}

// isProbe reports whether a child process is a probe, whose exit code Probe.Run waits for.
func isProbe(id int) bool {
	children.Lock()
	defer children.Unlock()
	return children.kinds[id] == probeChild
}
