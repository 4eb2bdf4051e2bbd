package runner

import (
	"context"
	"os/exec"
	"syscall"
)

// shellCommand returns a command that is killed when ctx is done.
func shellCommand(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "cmd")
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd /S /C "` + line + `"`} // cmd has its own quoting rules
	return cmd
}

var sessionCommand = exec.CommandContext

// endLeftovers does nothing, because Windows has no sessions of processes.
func endLeftovers(*exec.Cmd) {}
