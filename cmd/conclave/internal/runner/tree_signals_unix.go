//go:build unix

package runner

import (
	"errors"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/conclavehq/conclave/cmd/conclave/internal/runner/process"
)

// passUserSignal forwards a signal to the command alone, because it would kill helpers that do not expect it.
// If the command has exited, the processes that it has left take its place.
func (t *processTree) passUserSignal(s os.Signal) {
	if errors.Is(t.process.Signal(s), os.ErrProcessDone) {
		for _, id := range t.adopted() {
			_ = syscall.Kill(id, s.(syscall.Signal))
		}
	}
}

// sentByTerminal reports whether the terminal sent a signal to the command as well.
func (t *processTree) sentByTerminal(s os.Signal) bool {
	if t.terminal == nil || inBackground || s != syscall.SIGINT && s != syscall.SIGQUIT {
		return false
	}
	front, err := unix.IoctlGetInt(int(t.terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && front == syscall.Getpgrp()
}

// pass forwards a signal to the command's own process group or, if it has none, to the command.
func (t *processTree) pass(s syscall.Signal) {
	if t.terminal == nil {
		t.terminated = s == syscall.SIGTERM
		t.signalGroup(s)
		return
	}
	_ = t.process.Signal(s) // it may have exited
	_ = t.process.Signal(syscall.SIGCONT)
}

// send sends a signal to all processes. The signal to the command's group also reaches those that a
// listing misses.
func (t *processTree) send(s syscall.Signal) {
	t.terminated, t.reachedAll = true, true
	members := t.descendants()                  // first, because some systems cannot find orphans
	if len(members) == 0 && t.terminal != nil { // the system may not list them
		t.pass(s)
	}
	t.signalGroup(s)
	t.signalOutsideGroup(members, s)
}

// terminateOthers sends SIGTERM to the processes that have not received it. A forwarded one has reached
// only the command's group.
func (t *processTree) terminateOthers() {
	if !t.terminated {
		t.send(syscall.SIGTERM)
		return
	}
	t.reachedAll = true
	t.signalOutsideGroup(t.descendants(), syscall.SIGTERM)
}

// signalGroup sends a signal to the group that has the command's ID. With a terminal, there is one only if the
// command has created it. Any goroutine may call signalGroup.
func (t *processTree) signalGroup(s syscall.Signal) {
	if !t.groupEnded.Load() {
		signalTo(-t.id, s)
	}
}

// signalOutsideGroup sends a signal to the processes that signalGroup does not reach.
func (t *processTree) signalOutsideGroup(members []process.Info, s syscall.Signal) {
	for _, p := range members {
		if group, err := syscall.Getpgid(p.ID); err != nil || group != t.id {
			signalTo(p.ID, s)
		}
	}
}

// killGroup kills the command, and its own process group if it has one. It does not list the processes,
// which on a busy host can take longer than the time that is left of the hold. Any goroutine may call it.
func (t *processTree) killGroup() {
	if !adoptsOrphans {
		return // the remaining processes could no longer be found
	}
	t.signalGroup(syscall.SIGKILL)
	_ = t.process.Kill() // it may have exited
	if t.keeper != nil {
		_ = t.keeper.process.Signal(syscall.SIGCONT) // a stopped keeper would not report the end
	}
}

// signalTo sends a signal to a process or a group, even if it is paused. It fails only
// when that is gone, or belongs to another user.
func signalTo(id int, s syscall.Signal) {
	_ = syscall.Kill(id, s)
	_ = syscall.Kill(id, syscall.SIGCONT)
}

// inBackground reports whether a script started this program with &: its shell then ignores SIGINT
// for it. It is read before any call of signal.Notify.
var inBackground = signal.Ignored(syscall.SIGINT)
