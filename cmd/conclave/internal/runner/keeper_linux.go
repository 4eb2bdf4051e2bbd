package runner

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/conclavehq/conclave/cmd/conclave/internal/runner/keeper"
)

// ownBinary names this program's file, even if that has been replaced or deleted.
const ownBinary = "/proc/self/exe"

// canKeep reports whether a command can run under a keeper.
func canKeep() bool {
	_, err := os.Stat(ownBinary)
	return err == nil
}

// startKept starts the command under a keeper.
func (t *processTree) startKept() (wait func() exit, err error) {
	cmd := t.cmd
	request := strconv.AppendBool(nil, cmd.SysProcAttr.Setpgid)
	for _, word := range append([]string{cmd.Path}, cmd.Args...) {
		request = strconv.AppendQuote(append(request, ' '), word)
	}
	failed := func(err error) error {
		if errno, ok := errors.AsType[syscall.Errno](err); ok {
			return &os.PathError{Op: "fork/exec", Path: cmd.Path, Err: errno}
		}
		return err
	}
	k, err := startKeeper(cmd)
	if err != nil {
		return nil, failed(err)
	}
	reports := bufio.NewReader(k.socket)
	var errno syscall.Errno
	if _, err = k.socket.Write(append(request, '\n')); err == nil {
		_, err = fmt.Fscanf(reports, "%d %d %q\n", &errno, &t.id, &k.entry)
	}
	if err != nil || errno != 0 {
		_ = k.socket.Close()
		if <-k.ended; errno != 0 {
			return nil, failed(errno)
		}
		t.killUnreported()
		return nil, errors.New("its parent process has been killed")
	}
	t.keeper = k
	t.process, _ = os.FindProcess(t.id) // never fails on Unix
	return func() exit {
		var status syscall.WaitStatus
		var others bool
		if _, err := fmt.Fscanln(reports, &status, &others); err != nil {
			status = syscall.WaitStatus(syscall.SIGKILL) // the kernel has killed the command with its keeper
		}
		if !others {
			<-k.ended
		}
		return exit{status: status}
	}, nil
}

// killUnreported kills what a command has started if its keeper was killed before it could report the start.
func (t *processTree) killUnreported() {
	for began := time.Now(); time.Since(began) < killTimeout; time.Sleep(time.Millisecond) {
		left := t.descendants()
		if len(left) == 0 {
			return
		}
		for _, p := range left {
			killProcess(p.ID)
		}
	}
}

// startKeeper starts a keeper with the environment and the standard streams of cmd.
func startKeeper(cmd *exec.Cmd) (*keeperProcess, error) {
	children.Lock() // no other child may inherit the keeper's end of the socket
	defer children.Unlock()
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = unix.Close(ends[1]) }()
	// ExtraFiles would replace descriptor 3, which the command may have to inherit.
	_, inheritable := unix.FcntlInt(uintptr(ends[1]), unix.F_SETFD, 0)
	parent := &exec.Cmd{
		Path: ownBinary, Args: []string{keeper.Name, strconv.Itoa(ends[1])}, Err: cmp.Or(cmd.Err, inheritable, unix.SetNonblock(ends[0], true)),
		Env: cmd.Env, Stdin: cmd.Stdin, Stdout: cmd.Stdout, Stderr: cmd.Stderr, WaitDelay: cmd.WaitDelay,
	}
	wait, err := startChildLocked(parent, commandChild)
	if err != nil {
		_ = unix.Close(ends[0])
		return nil, err
	}
	k := &keeperProcess{process: parent.Process, socket: os.NewFile(uintptr(ends[0]), "keeper"), ended: make(chan struct{})}
	go func() {
		defer close(k.ended)
		_ = wait()
		k.killed = !parent.ProcessState.Success()
	}()
	return k, nil
}
