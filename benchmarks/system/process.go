package system

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/conclavehq/conclave/test/rig/launch"
)

// process is one server.
type process struct {
	*launch.Process
	name string
	cmd  *exec.Cmd
}

// start starts a server, whose output goes into a file.
func start(name, log, program string, args ...string) (*process, error) {
	cmd := exec.Command(program, args...)
	cmd.Dir = filepath.Dir(log)
	endWithParent(cmd)
	p, err := launch.StartLogged(cmd, log)
	return &process{p, name, cmd}, err
}

func (p *process) terminate() { _ = p.Signal(syscall.SIGTERM) }

// kill ends the process at once. It reports a failure if the process had already ended.
func (p *process) kill() error {
	if !p.Runs() {
		return p.wait()
	}
	p.Kill()
	return nil
}

// wait returns when the process has ended, by force if need be.
func (p *process) wait() error {
	code, err := p.Wait()
	terminated := code == 128+int(syscall.SIGTERM) || // Java
		code < 0 && p.cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGTERM // etcd
	if err != nil || code == 0 || terminated {
		return err
	}
	return fmt.Errorf("%s: %v: %s", p.name, p.cmd.ProcessState, p.Tail())
}
