//go:build unix

package runner

import (
	"context"
	"os/exec"
	"syscall"
)

// shellCommand returns a command in its own process group, which is killed when ctx is done.
func shellCommand(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", line)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// endGroup kills the background processes of a shellCommand that has exited.
func endGroup(cmd *exec.Cmd) {
	_ = cmd.Cancel() // it fails if there are none
}

// isProbe reports whether a child process is a probe, whose exit code Probe.Run waits for.
func isProbe(id int) bool {
	probes.Lock()
	defer probes.Unlock()
	return probes.running[id]
}
