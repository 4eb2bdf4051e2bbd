//go:build unix

package runner

import (
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/conclavehq/conclave/cmd/conclave/internal/runner/process"
)

// A stopped program renews nothing, so it must not stop while its command runs. This file handles
// the job-control signals: it stops the command's processes first.

// suspendGrace is how long a command may take to restore the terminal and stop by itself.
const suspendGrace = 200 * time.Millisecond

// jobControl receives the job-control signals from the first command until the program exits,
// because Go cannot restore their default action.
var jobControl struct {
	once sync.Once
	mu   sync.Mutex // protects to
	to   chan<- os.Signal
}

// routeSuspends sends job-control signals to a channel. With nil, they stop this program.
func routeSuspends(to chan<- os.Signal) {
	jobControl.mu.Lock()
	defer jobControl.mu.Unlock()
	jobControl.to = to
	jobControl.once.Do(func() {
		caught := make(chan os.Signal, 1)
		signal.Notify(caught, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)
		go dispatchSuspends(caught)
	})
}

func dispatchSuspends(caught chan os.Signal) {
	for s := range caught {
		// No shell would continue the group of a session leader, so the kernel does not stop it.
		if session, err := unix.Getsid(0); err == nil && session == syscall.Getpgrp() {
			continue
		}
		jobControl.mu.Lock()
		if jobControl.to == nil {
			stopSelf(caught)
		}
		select {
		case jobControl.to <- s:
		default:
		}
		jobControl.mu.Unlock()
	}
}

// stopSelf stops this program until SIGCONT, and discards a signal that was pending before.
func stopSelf(pending <-chan os.Signal) {
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	defer signal.Stop(continued)
	_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP) // a process may always signal itself
	select {
	case <-continued:
	case <-time.After(time.Second): // the first process of a container cannot stop
	}
	select {
	case <-pending:
	default:
	}
}

// suspend stops all processes and then this program. After SIGCONT they continue, unless lost
// reports that another holder may be running: then they are killed. It returns false, and this
// program keeps running, if a process cannot be stopped.
func (t *processTree) suspend(lost func() bool) bool {
	if t.terminal != nil {
		tick := time.NewTicker(suspendGrace / 20)
		for began := time.Now(); time.Since(began) < suspendGrace && t.running(); {
			<-tick.C
		}
		tick.Stop()
	}
	frozen := t.freeze()
	if frozen {
		stopSelf(t.suspends)
	}
	if frozen && lost() {
		t.send(syscall.SIGKILL)
		return true
	}
	t.signalGroup(syscall.SIGCONT)
	for _, p := range t.descendants() {
		signalTo(p.ID, syscall.SIGCONT)
	}
	return frozen
}

func (t *processTree) running() bool {
	return slices.ContainsFunc(t.descendants(), func(p process.Info) bool { return !p.Stopped })
}

// freeze sends SIGSTOP until no new process appears, and reports whether all processes received it.
func (t *processTree) freeze() bool {
	if !t.groupEnded.Load() {
		_ = syscall.Kill(-t.id, syscall.SIGSTOP) // with a terminal, there may be no such group
	}
	seen := map[int]bool{}
	for known := -1; known < len(seen); {
		known = len(seen)
		for _, id := range t.adopted() {
			if syscall.Kill(id, syscall.SIGSTOP) == nil { // a failure is handled below
				seen[id] = true
			}
		}
		for _, p := range t.descendants() {
			if err := syscall.Kill(p.ID, syscall.SIGSTOP); err != nil && err != syscall.ESRCH && !p.Stopped {
				return false
			}
			seen[p.ID] = true
		}
	}
	return len(seen) > 0 // otherwise the system may not list processes
}
