package runner

import (
	"context"
	"os"
	"os/exec"
	"syscall"
)

// processTree is a command. Without SIGTERM, it is killed at once, and the processes it
// started keep running.
type processTree struct {
	cmd                   *exec.Cmd
	suspends, userSignals chan os.Signal
}

func newProcessTree(cmd *exec.Cmd) (t *processTree, done func()) {
	return &processTree{cmd: cmd}, func() {}
}

func (t *processTree) start(bool) (wait func() exit, err error) { return startCommand(t.cmd) }

func (*processTree) passUserSignal(os.Signal) {}

// sentByTerminal reports whether the console sent a signal to the command as well.
func (t *processTree) sentByTerminal(s os.Signal) bool { return s == os.Interrupt }

func (t *processTree) pass(s syscall.Signal) { t.send(s) }

func (t *processTree) send(syscall.Signal) { _ = t.cmd.Process.Kill() }

func (t *processTree) end(_, _ context.Context, _ func()) bool { return true }

func (t *processTree) await(context.Context) bool { return true }

func (*processTree) leaveDaemons() {}

func (*processTree) remaining() []string { return nil }

func (t *processTree) hasRemaining() bool { return false }

func (t *processTree) suspend(func() bool) bool { return false }

// killGroup does nothing, because send does not list processes.
func (*processTree) killGroup() {}
