//go:build unix

package runner

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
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
	// alone reports whether this program had no children before the command.
	alone bool
	// groupEnded reports that the command has exited and its group is gone, so that its ID may be reused.
	groupEnded atomic.Bool
	// suspends receives the job-control signals that would stop this program.
	suspends chan os.Signal
	// terminated reports whether the command's group has been sent SIGTERM, and reachedAll whether every
	// process has.
	terminated, reachedAll bool
}

// newProcessTree prepares a command that is about to start. The caller must call done when
// the command has ended.
func newProcessTree(cmd *exec.Cmd) (t *processTree, done func()) {
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	released := tie(cmd)
	t = &processTree{cmd: cmd, suspends: make(chan os.Signal, 1), others: map[int]bool{}}
	reap()
	t.alone = !hasChildren()
	for _, p := range t.descendants() {
		t.others[p.id] = true
	}
	terminal, err := os.OpenFile("/dev/tty", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err == nil {
		t.terminal = terminal
	}
	cmd.SysProcAttr.Setpgid = t.terminal == nil
	// A message to a closed pipe must not kill this program, which would leave the processes running.
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, syscall.SIGPIPE)
	routeSuspends(t.suspends)
	return t, func() {
		routeSuspends(nil)
		signal.Stop(broken)
		reap() // this program may exit before its reaper runs
		released()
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
		signalTo(-t.cmd.Process.Pid, s)
	}
}

// signalOutsideGroup sends a signal to the processes that signalGroup does not reach.
func (t *processTree) signalOutsideGroup(members []process, s syscall.Signal) {
	for _, p := range members {
		if group, err := syscall.Getpgid(p.id); err != nil || group != t.cmd.Process.Pid {
			signalTo(p.id, s)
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
	_ = t.cmd.Process.Kill() // it may have exited
}

// signalTo sends a signal to a process or a group, even if it is paused. It fails only
// when that is gone, or belongs to another user.
func signalTo(id int, s syscall.Signal) {
	_ = syscall.Kill(id, s)
	_ = syscall.Kill(id, syscall.SIGCONT)
}

// poll is the interval between checks for the processes that outlive a command.
const poll = grace / 250

// await waits until the processes that outlive the command have ended, and returns false if ctx is done first.
func (t *processTree) await(ctx context.Context) bool {
	for t.hasRemaining() {
		if !pause.For(ctx, poll) {
			return false
		}
	}
	return true
}

// end terminates the processes that outlive the command, and kills them when kill is done. It reports
// whether all have ended. It gives up on those that this user cannot kill, but only after hold has ended;
// waits is called if it has to wait for that.
func (t *processTree) end(hold, kill context.Context, waits func()) bool {
	defer context.AfterFunc(kill, t.killGroup)()
	if kill.Err() == nil && !t.reachedAll {
		t.terminateOthers()
	}
	if kill.Err() == nil && t.await(kill) {
		return true
	}
	waits = sync.OnceFunc(waits)
	for began, delay := time.Now(), time.Millisecond; ; delay = min(poll, delay+time.Millisecond) {
		t.signalGroup(syscall.SIGKILL)
		for _, id := range t.adopted() {
			killProcess(id)
		}
		if !t.hasRemaining() {
			return true
		}
		for _, p := range t.descendants() {
			killProcess(p.id)
		}
		time.Sleep(delay)
		if time.Since(began) < killTimeout {
			continue
		}
		if hold.Err() != nil || hold.Done() == nil {
			return !t.hasRemaining()
		}
		waits()
		pause.For(hold, 10*poll)
	}
}

// killProcess is a variable so that a test can imitate a process of another user.
var killProcess = func(id int) { signalTo(id, syscall.SIGKILL) }

// adopted returns the children of this program that belong to the command. Unlike descendants, it is fast
// enough to find a process that keeps replacing itself.
func (t *processTree) adopted() []int {
	return slices.DeleteFunc(childIDs(), func(id int) bool { return t.others[id] || isProbe(id) })
}

// hasRemaining reports whether any process of a command that has exited may be running. Where this
// program adopts orphans, each such process is its child or descends from one.
func (t *processTree) hasRemaining() bool {
	children.Lock() // no child is started or reaped meanwhile
	defer children.Unlock()
	reapLocked()
	if !t.groupEnded.Load() && syscall.Kill(-t.cmd.Process.Pid, 0) != syscall.ESRCH {
		return true
	}
	t.groupEnded.Store(true)
	if !hasChildren() {
		return false
	}
	if t.alone && len(children.kinds) == 0 {
		return true
	}
	// A listing misses a process whose parent forks and exits meanwhile, but it has that parent's
	// ancestor among this program's children, at least as a zombie.
	self := os.Getpid()
	return slices.ContainsFunc(listProcesses(), func(p process) bool {
		return p.parent == self && !t.others[p.id] && children.kinds[p.id] != probeChild
	})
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
	if !hasChildren() {
		return nil
	}
	byParent := map[int][]process{}
	for _, p := range listProcesses() {
		byParent[p.parent] = append(byParent[p.parent], p)
	}
	var found []process
	for next := byParent[os.Getpid()]; len(next) > 0; next = next[1:] {
		if p := next[0]; !t.others[p.id] && !isProbe(p.id) {
			next = append(next, byParent[p.id]...)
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
