//go:build unix

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// process is a running conclave command.
type process struct {
	// children delivers the children that a wrapper starts.
	children chan *child
	// done is closed when it has exited and its output is read. err is then nil or a *failure.
	done chan struct{}
	err  error
	// pipes are the write ends of its standard output and standard error.
	pipes   []*os.File
	blocked atomic.Bool
}

// failure is a command's exit code and last message.
type failure struct {
	code    int
	message string
}

func (f *failure) Error() string { return fmt.Sprintf("exit code %d: %s", f.code, f.message) }

// reasons maps the CLI's messages, which name no reason, to those that the cases check.
var reasons = [][2]string{
	{"the outcome is unknown", "OUTCOME_UNKNOWN"},
	{"there is no namespace", "NAMESPACE_NOT_FOUND"},
	{"is still taken", "WAIT_TIMEOUT"},
	{"and waits for", "DEADLOCK"},
	{"stop the work that depends on", "GUARD_FAILED"},
	{"reached its time limit", "TIME_LIMIT"},
	{"does not know time limits", "NOT_UPGRADED"},
	{"broken by", "BROKEN"},
	{"it was dropped at", "RESULT_DROPPED"},
	{"it has expired; read results", "RESULT_EXPIRED"},
	{"over its size quota", "QUOTA_EXCEEDED"},
	{"compacted", "COMPACTED"},
	{"recreated or restored", "CLUSTER_REPLACED"},
	{"ERROR_REASON_TOO_MANY", "TOO_MANY"},
	{"ERROR_REASON_NOT_UPGRADED", "NOT_UPGRADED"},
}

func reason(err error) string {
	if failed, ok := errors.AsType[*failure](err); ok && failed.code == applicationFailure {
		return "APPLICATION"
	}
	for _, r := range reasons {
		if strings.Contains(err.Error(), r[0]) {
			return r[1]
		}
	}
	return "FAILED"
}

var (
	// running has the processes that have not exited.
	running sync.Map
	// inherited is the CONCLAVE_NAMESPACE of the first child. Later commands use it, as nested ones do.
	inherited atomic.Pointer[string]
)

// start runs conclave until it exits, and sends it SIGTERM when ctx is done. each, if not nil, gets the
// lines of its standard output.
func start(ctx context.Context, env []string, each func([]byte), args ...string) *process {
	p := &process{children: make(chan *child), done: make(chan struct{})}
	cmd := exec.Command(os.Args[1], args...)
	if cmd.Env = append(os.Environ(), env...); inherited.Load() != nil {
		cmd.Env = append(cmd.Env, "CONCLAVE_NAMESPACE="+*inherited.Load())
	}
	var (
		readers sync.WaitGroup
		last    string
	)
	cmd.Stdout = p.pipe(&readers, each)
	cmd.Stderr = p.pipe(&readers, func(line []byte) {
		if log.Printf("%s: %s", args[0], line); strings.HasPrefix(string(line), "conclave: ") {
			last = string(line)
		}
		if strings.HasPrefix(string(line), "conclave: error: ") {
			new(operation).emit(fields{"event": "logged", "message": string(line)}, nil)
		}
	})
	check(cmd.Start())
	running.Store(p, nil)
	stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) }) // it may have exited
	go func() {
		defer close(p.done)
		err := cmd.Wait()
		stop()
		running.Delete(p)
		message := "its output is blocked"
		if !p.blocked.Load() {
			check(p.pipes[0].Close(), p.pipes[1].Close())
			readers.Wait()
			message = last
		}
		if err != nil {
			p.err = &failure{cmd.ProcessState.ExitCode(), message}
		}
	}()
	return p
}

// pipe returns a pipe whose lines go to each until the process is blocked.
func (p *process) pipe(readers *sync.WaitGroup, each func([]byte)) *os.File {
	read, write, err := os.Pipe()
	check(err)
	p.pipes = append(p.pipes, write)
	readers.Go(func() {
		defer read.Close()
		lines := bufio.NewScanner(read)
		for lines.Buffer(nil, 4<<20); lines.Scan(); {
			if p.blocked.Load() {
				select {}
			}
			if each != nil {
				each(lines.Bytes())
			}
		}
		check(lines.Err())
	})
	return write
}

// block fills the pipes of the process, and never reads them again.
func (p *process) block() {
	p.blocked.Store(true)
	for _, pipe := range p.pipes {
		go func() { _, _ = pipe.WriteString(strings.Repeat("\n", 4<<20)) }() // it never returns
		for writable := 1; writable != 0; time.Sleep(10 * time.Millisecond) {
			writable, _ = unix.Poll([]unix.PollFd{{Fd: int32(pipe.Fd()), Events: unix.POLLOUT}}, 0) // -1 if interrupted
		}
	}
}

func (p *process) wait() error {
	<-p.done
	return p.err
}

// wrap starts a wrapper with a child. A stubborn child runs in a shell that exits on SIGTERM.
func (o *operation) wrap(env []string, args ...string) *process {
	self, err := os.Executable()
	check(err)
	dir, err := os.MkdirTemp(os.Args[2], "")
	check(err)
	socket, err := net.Listen("unix", filepath.Join(dir, "s"))
	check(err)
	if args = append(slices.Clip(args), "--timeout", timeout.String()); o.TTL != 0 {
		args = append(args, "--ttl", millis(o.TTL).String())
	}
	if args = slices.Concat(args, []string{"--"}, launchers[o.Form]); o.Stubborn {
		args = append(args, launchers["wrapped"]...)
	}
	p := start(o.ctx, env, nil, append(args, self, childArgument, socket.Addr().String())...)
	go func() {
		<-p.done
		check(socket.Close())
	}()
	go func() {
		for {
			conn, err := socket.Accept()
			if err != nil {
				return // the wrapper has exited
			}
			if c := greet(conn); c != nil {
				inherited.CompareAndSwap(nil, new(c.variable("NAMESPACE")))
				if o.Op != "block" {
					go o.obey(c)
				}
				select {
				case p.children <- c:
				case <-p.done:
				}
			}
		}
	}()
	return p
}

// obey makes a child fail on SIGTERM, unless it is stubborn. If the operation was canceled, the child
// has grace_ms to finish first.
func (o *operation) obey(c *child) {
	select {
	case <-c.gone:
	case <-c.terminated:
		if o.ctx.Err() != nil {
			time.Sleep(millis(o.Grace))
		}
		if !o.Stubborn {
			c.exit(1)
		}
	}
}

// next returns the wrapper's next child, or nil after the wrapper has exited.
func (p *process) next() *child {
	select {
	case c := <-p.children:
		return c
	case <-p.done:
		return nil
	}
}
