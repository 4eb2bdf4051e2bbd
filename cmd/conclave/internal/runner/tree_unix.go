//go:build unix

package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/conclavehq/conclave/cmd/conclave/internal/runner/process"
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
	// process is the command, once it has started, and id is its ID.
	process *os.Process
	id      int
	// keeper is the command's parent, or nil if this program is.
	keeper *keeperProcess
	// userSignals receives SIGUSR1 and SIGUSR2.
	userSignals chan os.Signal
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

// keeperProcess is a process that runs package keeper.
type keeperProcess struct {
	process *os.Process
	// entry is its name in /proc.
	entry string
	// socket makes the keeper kill the command's processes when it is closed.
	socket *os.File
	ended  chan struct{}
	// killed reports, once ended is closed, that the keeper has left its processes to this program.
	killed bool
}

// newProcessTree prepares a command that is about to start. The caller must call done when
// the command has ended.
func newProcessTree(cmd *exec.Cmd) (t *processTree, done func()) {
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	released := tie(cmd)
	t = &processTree{cmd: cmd, suspends: make(chan os.Signal, 1), userSignals: make(chan os.Signal, 4), others: map[int]bool{}}
	reap()
	t.alone = !hasChildren()
	for _, p := range t.descendants() {
		t.others[p.ID] = true
	}
	terminal, err := os.OpenFile("/dev/tty", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err == nil {
		t.terminal = terminal
	}
	cmd.SysProcAttr.Setpgid = t.terminal == nil
	// A message to a closed pipe must not kill this program, which would leave the processes running.
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, syscall.SIGPIPE)
	signal.Notify(t.userSignals, syscall.SIGUSR1, syscall.SIGUSR2)
	routeSuspends(t.suspends)
	return t, func() {
		if t.keeper != nil {
			_ = t.keeper.socket.Close()
			_ = t.process.Release()
		}
		signal.Stop(t.userSignals)
		routeSuspends(nil)
		signal.Stop(broken)
		reap() // this program may exit before its reaper runs
		released()
		if t.terminal != nil {
			_ = t.terminal.Close()
		}
	}
}

// start starts the command. With keep, its processes do not outlive this program, where the system allows that.
func (t *processTree) start(keep bool) (wait func() exit, err error) {
	if keep && canKeep() {
		return t.startKept()
	}
	if wait, err = startCommand(t.cmd); err == nil {
		t.process, t.id = t.cmd.Process, t.cmd.Process.Pid
	}
	return wait, err
}

// isKeeper reports whether a process is the command's keeper.
func (t *processTree) isKeeper(id int) bool { return t.keeper != nil && id == t.keeper.process.Pid }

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

// leaveDaemons exempts the processes that have left the session of a command that has exited, such as gpg-agent.
// Without a keeper, init has adopted them.
func (t *processTree) leaveDaemons() {
	if t.keeper == nil {
		return
	}
	_, _ = t.keeper.socket.WriteString("\n") // the keeper may have ended
	select {
	case <-t.keeper.ended:
	case <-time.After(signalLag): // other processes remain
	}
}

// remaining names the processes that are still in the command's session.
func (t *processTree) remaining() (names []string) {
	own, _ := unix.Getsid(0)
	for _, p := range t.descendants() {
		if session, _ := unix.Getsid(p.ID); session == own || session == t.id {
			names = append(names, fmt.Sprintf("%q (PID %d)", p.Name, p.ID))
		}
	}
	return names
}

// poll is the interval between checks for the processes that outlive a command.
const poll = grace / 250

// await waits until the processes that outlive the command have ended, and returns false if ctx is done first.
func (t *processTree) await(ctx context.Context) bool {
	var keeperEnded <-chan struct{}
	if t.keeper != nil {
		keeperEnded = t.keeper.ended
	}
	tick := time.NewTicker(poll)
	defer tick.Stop()
	for t.hasRemaining() {
		select {
		case <-ctx.Done():
			return false
		case <-keeperEnded:
			keeperEnded = nil
		case <-tick.C:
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
			killProcess(p.ID)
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

// adopted returns the children of this program or the keeper that belong to the command. Unlike descendants, it
// is fast enough to find a process that keeps replacing itself.
func (t *processTree) adopted() []int {
	ids := process.Children("self")
	if t.keeper != nil && slices.Contains(ids, t.keeper.process.Pid) {
		ids = append(ids, process.Children(t.keeper.entry)...)
	}
	return slices.DeleteFunc(ids, func(id int) bool { return t.others[id] || isProbe(id) || t.isKeeper(id) })
}

// hasRemaining reports whether any process of a command that has exited may be running. Where this
// program adopts orphans, each such process is its child or descends from one.
func (t *processTree) hasRemaining() bool {
	children.Lock() // no child is started or reaped meanwhile
	defer children.Unlock()
	reapLocked()
	if !t.groupEnded.Load() && syscall.Kill(-t.id, 0) != syscall.ESRCH {
		return true
	}
	t.groupEnded.Store(true)
	if t.keeper != nil {
		select {
		case <-t.keeper.ended:
			if !t.keeper.killed {
				return false
			}
		default:
			return true
		}
	}
	if !hasChildren() {
		return false
	}
	if t.alone && len(children.kinds) == 0 {
		return true
	}
	// A listing misses a process whose parent forks and exits meanwhile, but it has that parent's
	// ancestor among this program's children, at least as a zombie.
	self := os.Getpid()
	return slices.ContainsFunc(listProcesses(), func(p process.Info) bool {
		return p.Parent == self && !t.others[p.ID] && children.kinds[p.ID] != probeChild
	})
}

// listProcesses is a variable so that a test can slow it down.
var listProcesses = process.List

// descendants returns the running processes that descend from this program, except the others, the probes
// and the keeper.
func (t *processTree) descendants() []process.Info {
	if !hasChildren() {
		return nil
	}
	byParent := map[int][]process.Info{}
	for _, p := range listProcesses() {
		byParent[p.Parent] = append(byParent[p.Parent], p)
	}
	var found []process.Info
	for next := byParent[os.Getpid()]; len(next) > 0; next = next[1:] {
		if p := next[0]; !t.others[p.ID] && !isProbe(p.ID) {
			next = append(next, byParent[p.ID]...)
			delete(byParent, p.ID) // an ID that is reused during a listing can form a cycle
			if !p.Ended && !t.isKeeper(p.ID) {
				found = append(found, p)
			}
		}
	}
	return found
}

// inBackground reports whether a script started this program with &: its shell then ignores SIGINT
// for it. It is read before any call of signal.Notify.
var inBackground = signal.Ignored(syscall.SIGINT)
