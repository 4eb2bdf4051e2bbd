// Package launch starts programs for tests, as processes of their own: conclave above
// all, and what is compared with it. It finds the program, gives it ports that nobody
// else gets, waits until it serves, keeps what it says and ends it, and no other.
package launch

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"
)

// Patience bounds what a process of a loaded machine may take to start or end.
const Patience = time.Minute

// readyLine is in the line that a node logs once it serves. It is the same with etcd.
const readyLine = "ready to serve client requests"

// Process is a program that was started. Its methods may be called from many goroutines.
type Process struct {
	cmd          *exec.Cmd
	ready, ended chan struct{}
	log          string // the file that has the output, if any

	mu     sync.Mutex // protects what follows
	output bytes.Buffer
	serves bool
}

// Start starts a command. What it prints is kept, and goes to cmd.Stderr as well if that
// is set. Its environment is [Environment] unless it has one.
func Start(cmd *exec.Cmd) (*Process, error) {
	p := &Process{cmd: cmd, ready: make(chan struct{}), ended: make(chan struct{})}
	var output io.Writer = p
	if cmd.Stderr != nil {
		output = io.MultiWriter(p, cmd.Stderr)
	}
	return p.start(output)
}

// StartLogged is Start for a command that appends its output to a file, so that this process
// spends no CPU time on it. The process is never [Process.Ready].
func StartLogged(cmd *exec.Cmd, log string) (*Process, error) {
	output, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer output.Close()
	return (&Process{cmd: cmd, ended: make(chan struct{}), log: log}).start(output)
}

func (p *Process) start(output io.Writer) (*Process, error) {
	cmd := p.cmd
	cmd.Stdout, cmd.Stderr = output, output
	if cmd.Env == nil {
		cmd.Env = Environment()
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(p.ended)
		_ = cmd.Wait() // how it ended is in cmd.ProcessState
	}()
	return p, nil
}

// Environment is what processes inherit: what the machine of the test has set up for
// conclave or for etcd is not what is tested.
func Environment() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "CONCLAVE_") || strings.HasPrefix(v, "ETCD") || strings.HasPrefix(v, "ALLOW_NONE_AUTHENTICATION=")
	})
}

// Write takes what the process prints.
func (p *Process) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	unread := max(0, p.output.Len()-len(readyLine)) // the line may come in two parts
	p.output.Write(b)
	if !p.serves && bytes.Contains(p.output.Bytes()[unread:], []byte(readyLine)) {
		p.serves = true
		close(p.ready)
	}
	return len(b), nil
}

// Output is what the process has printed so far; nothing if there is none.
func (p *Process) Output() string {
	if p == nil {
		return ""
	}
	if p.log != "" {
		text, err := os.ReadFile(p.log)
		if err != nil {
			return err.Error()
		}
		return string(text)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.output.String()
}

// Tail is the end of the output, for the message of a failure.
func (p *Process) Tail() string {
	const enough = 4000
	out := p.Output()
	if len(out) > enough {
		out = "…" + out[len(out)-enough:]
	}
	return out
}

// PID is the id of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Ready is closed when the process has said that it serves.
func (p *Process) Ready() <-chan struct{} { return p.ready }

// Ended is closed when the process has ended, by itself or not.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Runs says whether the process has not ended.
func (p *Process) Runs() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// WaitReady waits until the process serves. It fails if that ends first.
func (p *Process) WaitReady() error {
	select {
	case <-p.ready:
		return nil
	case <-p.ended:
		return fmt.Errorf("%q ended before it served:\n%s", p.cmd.Args, p.Tail())
	case <-time.After(Patience):
		return fmt.Errorf("%q did not serve within %v:\n%s", p.cmd.Args, Patience, p.Tail())
	}
}

// Signal sends a signal.
func (p *Process) Signal(signal os.Signal) error { return p.cmd.Process.Signal(signal) }

// End sends a signal that ends the process, unless it has ended, and waits as [Process.Wait] does.
func (p *Process) End(signal os.Signal) (code int, err error) {
	_ = p.Signal(signal) // it may have ended
	return p.Wait()
}

// Kill ends the process with SIGKILL, also while it is stopped, and waits for its end.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.ended
}

// Wait waits for the end of the process and returns its exit code, -1 after a signal. A
// process that does not end is killed, and that is an error.
func (p *Process) Wait() (code int, err error) {
	select {
	case <-p.ended:
	case <-time.After(Patience):
		err = fmt.Errorf("%q did not end within %v:\n%s", p.cmd.Args, Patience, p.Tail())
		p.Kill()
	}
	return p.cmd.ProcessState.ExitCode(), err
}
