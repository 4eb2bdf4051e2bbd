package runner

import (
	"os/exec"
	"sync"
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
