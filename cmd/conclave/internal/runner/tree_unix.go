//go:build unix

package runner

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/conclavehq/conclave/internal/pause"
)

// processTree is a command and the processes that it started.
//
// With a terminal, the command shares this program's process group, so both form one job: Ctrl-C
// and Ctrl-Z reach both, and the command can prompt on the terminal regardless of its standard
// input. Without one, the command has its own group, so that a signal to this program's group
// reaches it only once.
type processTree struct {
	cmd      *exec.Cmd
	terminal *os.File // nil if there is none
	// others are processes that earlier commands left in the background.
	others map[int]bool
	// orphans receives a signal when a process may have to be reaped.
	orphans chan os.Signal
	// suspends receives the job-control signals that would stop this program.
	suspends chan os.Signal
	// terminated reports whether the command's group has been sent SIGTERM, and reachedAll whether every
	// process has.
	terminated, reachedAll bool
}

// commands is locked for reading while a command runs.
var commands sync.RWMutex

// newProcessTree prepares a command that is about to start. The caller must call done when
// the command has ended.
func newProcessTree(cmd *exec.Cmd) (t *processTree, done func()) {
	commands.RLock()
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	released := tie(cmd)
	t = &processTree{cmd: cmd, orphans: make(chan os.Signal, 1), suspends: make(chan os.Signal, 1), others: map[int]bool{}}
	for _, p := range t.descendants() {
		t.others[p.id] = true
	}
	terminal, err := os.OpenFile("/dev/tty", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err == nil {
		t.terminal = terminal
	}
	cmd.SysProcAttr.Setpgid = t.terminal == nil
	signal.Notify(t.orphans, syscall.SIGCHLD)
	// A message to a closed pipe must not kill this program, which would leave the processes running.
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, syscall.SIGPIPE)
	routeSuspends(t.suspends)
	return t, func() {
		routeSuspends(nil)
		signal.Stop(broken)
		signal.Stop(t.orphans)
		t.reap()
		released()
		commands.RUnlock()
		if t.terminal != nil {
			_ = t.terminal.Close()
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
	id := t.cmd.Process.Pid
	if t.terminal == nil {
		id = -id
		t.terminated = s == syscall.SIGTERM
	}
	signalTo(id, s)
}

// send sends a signal to all processes.
func (t *processTree) send(s syscall.Signal) {
	t.terminated, t.reachedAll = true, true
	members := t.descendants()
	if len(members) == 0 { // the system does not list them
		t.pass(s)
	}
	for _, p := range members {
		signalTo(p.id, s)
	}
}

// killGroup kills the command, and its own process group if it has one. It does not list the processes,
// which on a busy host can take longer than the time that is left of the hold. Any goroutine may call it.
func (t *processTree) killGroup() {
	if !adoptsOrphans {
		return // the remaining processes could no longer be found
	}
	if t.terminal == nil {
		signalTo(-t.cmd.Process.Pid, syscall.SIGKILL)
	}
	_ = t.cmd.Process.Kill() // it may have exited
}

// signalTo sends a signal to a process or a group, even if it is paused. It fails only
// when that is gone, or belongs to another user.
func signalTo(id int, s syscall.Signal) {
	_ = syscall.Kill(id, s)
	_ = syscall.Kill(id, syscall.SIGCONT)
}

// end terminates the processes that outlive the command, and kills them when kill is done. It gives up
// on processes that this user may not kill.
func (t *processTree) end(hold, kill context.Context) {
	const poll = grace / 250
	spareGroup := context.AfterFunc(kill, t.killGroup)
	defer spareGroup()
	var left []process
	for {
		if syscall.Kill(-t.cmd.Process.Pid, 0) == syscall.ESRCH {
			spareGroup() // its ID may be reused
		}
		if left = t.descendants(); len(left) == 0 {
			return
		}
		// A forwarded signal has not reached the processes that left the command's group.
		if kill.Err() == nil && (!t.terminated || hold.Err() != nil && !t.reachedAll) {
			t.send(syscall.SIGTERM)
		}
		if !pause.For(kill, poll) {
			break
		}
	}
	for began := time.Now(); len(left) > 0 && time.Since(began) < grace; left = t.descendants() {
		for _, p := range left {
			signalTo(p.id, syscall.SIGKILL)
		}
		time.Sleep(poll)
	}
}

// reap removes the zombies of processes whose parents have ended.
func (t *processTree) reap() {
	command := 0
	if t.cmd.Process != nil {
		command = t.cmd.Process.Pid // Wait reaps it
	}
	for _, p := range processes() {
		if p.ended && p.parent == os.Getpid() && p.id != command && !isProbe(p.id) {
			_, _ = syscall.Wait4(p.id, nil, syscall.WNOHANG, nil)
		}
	}
}

// process is a row of the system's list of processes.
type process struct {
	id, parent int
	ended      bool // and is a zombie
	stopped    bool
}

// listProcesses is a variable so that a test can slow it down.
var listProcesses = processes

// descendants returns the running processes that descend from this program, except the others and
// the probes.
func (t *processTree) descendants() []process {
	children := map[int][]process{}
	for _, p := range listProcesses() {
		children[p.parent] = append(children[p.parent], p)
	}
	var found []process
	for next := children[os.Getpid()]; len(next) > 0; next = next[1:] {
		if p := next[0]; !t.others[p.id] && !isProbe(p.id) {
			next = append(next, children[p.id]...)
			if !p.ended {
				found = append(found, p)
			}
		}
	}
	return found
}

// inBackground reports whether a script started this program with &: its shell then ignores SIGINT
// for it. It is read before any call of signal.Notify.
var inBackground = signal.Ignored(syscall.SIGINT)
