package runner

import (
	"errors"
	"fmt"
	"os/exec"
	"sync"
	"syscall"
)

type childKind int

const (
	commandChild childKind = iota + 1
	probeChild
)

// children has the processes that this package has started and waits for, by ID. The reaper would
// otherwise take their exit codes.
var children = struct {
	sync.Mutex
	kinds map[int]childKind
}{kinds: make(map[int]childKind)}

// startChild starts a process that is listed in children until wait returns.
func startChild(cmd *exec.Cmd, kind childKind) (wait func() error, err error) {
	children.Lock()
	defer children.Unlock()
	return startChildLocked(cmd, kind)
}

// startChildLocked is startChild for a caller that has locked children.
func startChildLocked(cmd *exec.Cmd, kind childKind) (wait func() error, err error) {
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	id := cmd.Process.Pid
	children.kinds[id] = kind
	return func() error {
		err := cmd.Wait()
		children.Lock()
		defer children.Unlock()
		delete(children.kinds, id)
		return err
	}, nil
}

// exit says how a command has ended.
type exit struct {
	status syscall.WaitStatus
	err    error
}

// code returns the exit code, as a shell reports it.
func (e exit) code() int {
	if e.status.Signaled() {
		return 128 + int(e.status.Signal())
	}
	return e.status.ExitStatus()
}

// startCommand starts a command as a child of this program.
func startCommand(cmd *exec.Cmd) (wait func() exit, err error) {
	waitForChild, err := startChild(cmd, commandChild)
	return func() exit {
		err := waitForChild()
		if _, ended := errors.AsType[*exec.ExitError](err); err != nil && !ended && !errors.Is(err, exec.ErrWaitDelay) {
			return exit{err: fmt.Errorf("cannot wait for the command: %w", err)}
		}
		status, _ := cmd.ProcessState.Sys().(syscall.WaitStatus)
		return exit{status: status}
	}, err
}
