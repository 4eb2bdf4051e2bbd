package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// grace is how long processes may take at most to end after SIGTERM, before they
	// get SIGKILL, when what they ran under is lost or their command has ended.
	grace = 5 * time.Second
	// echo is how much later than a command this program may get the same signal.
	echo = 100 * time.Millisecond
)

// child is a command that runs under a lock, a leadership or a claim, or for an
// event.
type child struct {
	argv []string
	// env is added to the environment, as NAME=value.
	env []string
	// unset, if not empty, is the prefix of variables that are not inherited.
	unset string
	in    io.Reader
	// grace is how long the processes may take to end if what they run under is lost,
	// but not by an administrator; 0 means the constant.
	grace time.Duration
	// stopped reports, after run, whether this program got a signal to stop.
	stopped bool
}

// run runs the command until it ends, and ends it if ctx is done. The exit code is that
// of a shell: 128 + n if signal n ended the command.
//
// The command ends as it would without this program: signals to stop are passed on, and
// it decides what to do. If it is ended, so are the processes that it started, before
// run returns. What it leaves in the background when it ends by itself keeps running.
func (c *child) run(ctx context.Context, a *app) (code int, err error) {
	cmd := exec.Command(c.argv[0], c.argv[1:]...)
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool { return c.unset != "" && strings.HasPrefix(v, c.unset) })
	cmd.Env = append(inherited, c.env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.in, a.out, a.stderr
	// Processes that keep the output open must not delay Wait for long.
	cmd.WaitDelay = grace
	all, done := newFamily(cmd)
	defer done()
	if len(a.signals) > 0 {
		c.stopped = true
		return exitFailed, &exitError{exitFailed, "interrupted before the command started"}
	}
	if err := cmd.Start(); err != nil {
		return 0, &startError{err}
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()

	told, kill, err := c.guide(ctx, a, all, ended)
	status, _ := cmd.ProcessState.Sys().(syscall.WaitStatus)
	if status.Signaled() && !c.stopped {
		c.stopped = follows(a.signals)
	}
	if told || status.Signaled() {
		all.end(kill)
	}
	return exitCode(cmd, err)
}

// guide passes signals on until the command has ended. It reports whether the command
// was told to end, and when what is left of its processes must be killed.
func (c *child) guide(ctx context.Context, a *app, all *family, ended <-chan error) (told bool, kill time.Time, err error) {
	var late <-chan time.Time
	lost := ctx.Done()
	for {
		select {
		case err := <-ended:
			c.stopped = c.stopped || len(a.signals) > 0
			if kill.IsZero() {
				kill = time.Now().Add(grace)
			}
			return told, kill, err
		case <-lost:
			lost, told = nil, true
			kill = time.Now().Add(c.timeToEnd(ctx))
			late = time.After(time.Until(kill))
			all.send(syscall.SIGTERM)
		case <-late:
			all.send(syscall.SIGKILL)
		case s := <-a.signals:
			c.stopped = true
			if !all.hasHeard(s) {
				told = true
				all.pass(s.(syscall.Signal))
			}
		case <-all.suspends:
			// Err reads the clock; Done may not be closed yet after a stop.
			if !all.suspend(func() bool { return ctx.Err() != nil && errors.Is(context.Cause(ctx), conclave.ErrLost) }) {
				fmt.Fprintln(a.stderr, "conclave: not suspending, because a process of the command cannot be stopped")
			}
		case <-all.orphans:
			all.reap()
		}
	}
}

// timeToEnd returns how long the processes may take to end now that ctx is done.
func (c *child) timeToEnd(ctx context.Context) time.Duration {
	if c.grace == 0 || errors.Is(context.Cause(ctx), conclave.ErrBroken) {
		return grace // nothing would keep the next holder out
	}
	return c.grace
}

// follows reports whether a signal arrives that has already ended the command.
func follows(signals <-chan os.Signal) bool {
	select {
	case <-signals:
		return true
	case <-time.After(echo):
		return false
	}
}

// interrupted reports, after run, whether this program got a signal to stop. The
// signal also cancels ctx, the program's context, but maybe only after the command.
func (c *child) interrupted(ctx context.Context) bool {
	if c.stopped {
		<-ctx.Done()
	}
	return ctx.Err() != nil
}

func exitCode(cmd *exec.Cmd, err error) (int, error) {
	var ended *exec.ExitError
	if err != nil && !errors.As(err, &ended) && !errors.Is(err, exec.ErrWaitDelay) {
		return 0, fmt.Errorf("cannot wait for the command: %w", err)
	}
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal()), nil
	}
	return cmd.ProcessState.ExitCode(), nil
}

// startError means that a command could not be started.
type startError struct{ cause error }

func (e *startError) Error() string { return "cannot start the command: " + startFailure(e.cause) }

// Unwrap provides the exit code.
func (e *startError) Unwrap() error { return &exitError{exitNoCommand, e.Error()} }

// startFailure returns the message of an error without the name of the system call.
func startFailure(err error) string {
	var missing *exec.Error
	if errors.As(err, &missing) {
		return missing.Name + ": " + missing.Err.Error()
	}
	var path *os.PathError
	if errors.As(err, &path) {
		if line := firstLine(path.Path); errors.Is(err, os.ErrNotExist) && strings.HasPrefix(line, "#!") {
			return fmt.Sprintf("%s: interpreter %q not found", path.Path, line[2:])
		}
		return path.Path + ": " + path.Err.Error()
	}
	return err.Error()
}

// isTerminal reports whether stream is a character device other than os.DevNull.
func isTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	if err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(info, null)
}
