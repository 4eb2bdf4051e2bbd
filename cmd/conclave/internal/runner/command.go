package runner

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

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

// signalLag is how much later than its child this program may receive the same signal.
const signalLag = 100 * time.Millisecond

// Command is a child process that runs under a lock, a leadership or a claim, or for a watch event.
type Command struct {
	Args []string
	// Env is added to the environment, as NAME=value.
	Env []string
	// UnsetPrefix, if not empty, is the prefix of variables that are not inherited.
	UnsetPrefix string
	Stdin       io.Reader
	Grace       Grace
	// stopped reports, after run, whether this program got a signal to stop.
	stopped bool
}

// Run runs the command until it exits, and terminates it if ctx is done. It starts nothing if ctx is
// done already. As in a shell, the exit code is 128 + n if signal n killed the command.
//
// Stop signals are forwarded, and the command decides how to handle them. If it is terminated, its
// whole process tree is terminated before Run returns. If it exits by itself, its background
// processes keep running.
func (c *Command) Run(ctx context.Context, a *cli.App) (code int, err error) {
	cmd := exec.Command(c.Args[0], c.Args[1:]...)
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool { return c.UnsetPrefix != "" && strings.HasPrefix(v, c.UnsetPrefix) })
	cmd.Env = append(inherited, c.Env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Stdin, a.Stdout(), a.Stderr()
	// Processes that keep the output open must not delay Wait for long.
	cmd.WaitDelay = grace
	all, done := newProcessTree(cmd)
	defer done()
	if len(a.Signals()) > 0 {
		c.stopped = true
		return cli.ExitFailed, cli.Exit(cli.ExitFailed, "interrupted before the command started")
	}
	overdue, stop := c.Grace.watch(ctx)
	defer stop()
	if ctx.Err() != nil {
		return cli.ExitLost, cli.Lost("the command was not started", context.Cause(ctx))
	}
	if err := cmd.Start(); err != nil {
		return 0, &startError{err}
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()

	told, err := c.supervise(ctx, overdue, a, all, ended)
	status, _ := cmd.ProcessState.Sys().(syscall.WaitStatus)
	if told || status.Signaled() || ctx.Err() != nil {
		// The hold may be lost during this wait, which then ends with the grace period.
		kill, cancel := context.WithTimeout(overdue, grace)
		defer cancel()
		all.end(ctx, kill)
	}
	if status.Signaled() && !c.stopped {
		c.stopped = follows(a.Signals())
	}
	return exitCode(cmd, err)
}

// supervise forwards signals until the command exits, terminates it when ctx is done, and kills it
// when overdue is. It reports whether it has forwarded a stop signal. It must never block on output.
func (c *Command) supervise(ctx, overdue context.Context, a *cli.App, all *processTree, ended <-chan error) (told bool, err error) {
	defer context.AfterFunc(overdue, all.killGroup)() // this goroutine may be listing processes
	lost, late := ctx.Done(), overdue.Done()
	for {
		select {
		case err := <-ended:
			c.stopped = c.stopped || len(a.Signals()) > 0
			return told, err
		case <-lost:
			lost = nil
			all.send(syscall.SIGTERM)
		case <-late:
			late = nil
			all.send(syscall.SIGKILL)
		case s := <-a.Signals():
			c.stopped = true
			if !all.sentByTerminal(s) {
				told = true
				all.pass(s.(syscall.Signal))
			}
		case <-all.suspends:
			// Err reads the clock; Done may not be closed yet after a stop.
			if !all.suspend(func() bool { return ctx.Err() != nil && errors.Is(context.Cause(ctx), conclave.ErrLost) }) {
				go a.Logf("not suspending, because a process of the command cannot be stopped")
			}
		case <-all.orphans:
			all.reap()
		}
	}
}

// follows reports whether this program also receives the signal that just killed the command.
func follows(signals <-chan os.Signal) bool {
	select {
	case <-signals:
		return true
	case <-time.After(signalLag):
		return false
	}
}

// Interrupted reports, after Run, whether this program received a stop signal. That signal also
// cancels ctx, the program's context, but possibly later than it stops the command.
func (c *Command) Interrupted(ctx context.Context) bool {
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
func (e *startError) Unwrap() error { return cli.Exit(cli.ExitCannotStart, e.Error()) }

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

// CheckCommand returns the error of Run for a program that is missing or not executable, without
// starting it.
func CheckCommand(args []string) error {
	if _, err := exec.LookPath(args[0]); err != nil {
		return &startError{err}
	}
	return nil
}

// IsTransient reports whether a command failed to start for a temporary reason, such as a lack of
// file descriptors.
func IsTransient(err error) bool {
	if failure, ok := errors.AsType[*startError](err); ok {
		for _, errno := range []syscall.Errno{syscall.ETXTBSY, syscall.EAGAIN, syscall.ENOMEM, syscall.EMFILE, syscall.ENFILE} {
			if errors.Is(failure.cause, errno) {
				return true
			}
		}
	}
	return false
}
