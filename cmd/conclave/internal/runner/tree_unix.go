//go:build unix

package runner

import (
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/conclavehq/conclave/cmd/conclave/internal/runner/process"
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
