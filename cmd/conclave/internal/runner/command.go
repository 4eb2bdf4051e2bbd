package runner

import (
	"cmp"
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

// helperTimeout is how long the processes of a command that has succeeded after a stop signal may take to end
// by themselves. A helper such as a compressor of its output ends shortly after it.
const helperTimeout = time.Second

// killTimeout is how long a process may take to end after SIGKILL. It is a variable for tests.
var killTimeout = grace

// Command is a child process that runs under a lock, a leadership or a claim, or for a watch event.
type Command struct {
	Args []string
	// Env is added to the environment, as NAME=value.
	Env []string
	// UnsetPrefix, if not empty, is the prefix of variables that are not inherited.
	UnsetPrefix string
	Stdin       io.Reader
	Grace       Grace
	// Grant names what the command runs under, such as `mutex "invoice"`.
	Grant string
	// Stopping, if set, is closed when this program receives a stop signal that the caller holds back.
	Stopping <-chan struct{}
	// Yield, if set, is closed when the command should stop although its grant is still held. All its processes
	// then receive SIGTERM, and may take their time.
	Yield <-chan struct{}
	// LeavesProcesses allows processes to outlive a command that exits by itself. It is for commands without a grant.
	LeavesProcesses bool

	// yielded reports that Yield has been obeyed.
	yielded bool
	// signaled reports that a stop signal for this program has reached the command.
	signaled bool
	// stopped reports, after Run, whether this program got a signal to stop.
	stopped bool
	// fate says, after Run, how a command that was started has ended. It completes the sentence "the command ...".
	fate string
	// terminated reports, after Run, that the command was still running when its context ended.
	terminated bool
	// truncated reports, after Run, that the command left processes behind when it was told to stop.
	truncated bool
	// abandoned reports, after Run, that a process is still running.
	abandoned bool
}

// errAbandoned means that a command, or one of its processes, is still running and cannot be killed.
var errAbandoned = errors.New("a process of the command is still running, and cannot be killed")

// Run runs the command until all its processes have ended, and terminates it if ctx is done. It starts nothing if ctx is
// done already. As in a shell, the exit code is 128 + n if signal n killed the command.
//
// Stop signals are forwarded, and the command decides how to handle them. If it is terminated, its
// whole process tree is terminated before Run returns. Only a command that exits by itself may leave daemons.
//
// If a process cannot be killed, Run waits for it until ctx is done. It then detaches the session, so that
// nothing is handed over before it expires, and fails with errAbandoned.
func (c *Command) Run(ctx context.Context, a *cli.App) (code int, err error) {
	cmd := exec.Command(c.Args[0], c.Args[1:]...)
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool { return c.UnsetPrefix != "" && strings.HasPrefix(v, c.UnsetPrefix) })
	cmd.Env = append(inherited, c.Env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Stdin, a.Stdout(), a.Stderr()
	// Processes that keep the output open must not delay Wait for long.
	cmd.WaitDelay = grace
	all, done := newProcessTree(cmd)
	defer done()
	if c.stopPending(a) {
		c.stopped = true
		return cli.ExitFailed, cli.Exit(cli.ExitFailed, "interrupted before the command started")
	}
	overdue, stop := c.Grace.watch(ctx)
	defer stop()
	if ctx.Err() != nil {
		return cli.ExitLost, cli.Lost("the command was not started", context.Cause(ctx))
	}
	wait, err := all.start(!c.LeavesProcesses)
	if err != nil {
		return 0, &startError{err}
	}
	ended := make(chan exit, 1)
	go func() { ended <- wait() }()
	defer c.Grace.whenOverlapping(ctx, func() { a.Logf("error: %s was lost, and the command is still running", c.Grant) })()

	end := c.supervise(ctx, overdue, a, all, ended)
	if errors.Is(end.err, errAbandoned) {
		return c.abandon()
	}
	code, err, status := end.code(), end.err, end.status
	c.fate = fmt.Sprintf("%s exited with code %d", cmp.Or(c.fate, "had already"), code)
	if !c.signaled && !c.yielded && !status.Signaled() && ctx.Err() == nil {
		all.leaveDaemons()
	}
	remain := all.hasRemaining()
	if !c.stopped && (status.Signaled() || remain && ctx.Err() == nil) {
		c.stopped = c.stopFollows(a)
	}
	var cutShortBy syscall.Signal
	if remain && !c.LeavesProcesses && !c.stopped && (c.yielded || !status.Signaled()) {
		cutShortBy = c.awaitRemaining(ctx, a, all)
		remain = all.hasRemaining()
	} else if remain && c.stopped && code == cli.ExitOK {
		patience, cancel := context.WithTimeout(ctx, helperTimeout) // a loss ends it at once
		defer cancel()
		remain = !all.await(patience)
	}
	if remain && (c.stopped || status.Signaled() || ctx.Err() != nil) {
		c.truncated = true
		if code == cli.ExitOK && cutShortBy != 0 {
			code = 128 + int(cutShortBy)
		}
		// The hold may be lost during this wait, which then ends with the grace period.
		kill, cancel := context.WithTimeout(overdue, grace)
		defer cancel()
		if !all.end(ctx, kill, func() { go a.Logf("%s; keeping %s until it ends", errAbandoned, c.Grant) }) {
			return c.abandon()
		}
	}
	return code, err
}

// abandon gives up on a command that cannot be killed.
func (c *Command) abandon() (int, error) {
	c.abandoned, c.fate = true, "is still running, and cannot be killed"
	if c.Grace.session != nil {
		c.Grace.session.Detach()
	}
	return cli.ExitFailed, errAbandoned
}

// supervise forwards signals until the command exits, terminates it when ctx is done, and kills it
// when overdue is. It must never block on output.
func (c *Command) supervise(ctx, overdue context.Context, a *cli.App, all *processTree, ended <-chan exit) exit {
	defer context.AfterFunc(overdue, all.killGroup)() // this goroutine may be listing processes
	lost, late := ctx.Done(), overdue.Done()
	var survived, slow <-chan time.Time
	for {
		select {
		case end := <-ended:
			c.stopped = c.stopped || c.stopPending(a)
			return end
		case <-lost:
			lost, c.terminated, c.fate = nil, true, "was told to stop, and"
			all.send(syscall.SIGTERM)
		case <-late:
			late, survived = nil, time.After(killTimeout+grace) // Wait may take the grace period
			all.send(syscall.SIGKILL)
		case <-survived:
			return exit{err: errAbandoned}
		case <-c.Yield:
			c.yield(all)
			slow = time.After(grace)
		case <-slow:
			go a.Logf("the command has received SIGTERM; keeping %s until it ends", c.Grant)
		case s := <-a.Signals():
			c.stopped, c.signaled = true, true
			if !all.sentByTerminal(s) {
				all.pass(s.(syscall.Signal))
			}
		case s := <-all.userSignals:
			all.passUserSignal(s)
		case <-all.suspends:
			if suspend(ctx, a, all) {
				lost, c.terminated, c.fate = nil, true, "was killed while it was suspended, and"
			}
		}
	}
}

// awaitRemaining waits for the processes of a command that has exited, until ctx is done or this program
// receives a stop signal, which it returns.
func (c *Command) awaitRemaining(ctx context.Context, a *cli.App, all *processTree) (stop syscall.Signal) {
	waiting, cancel := context.WithCancel(ctx)
	over := make(chan struct{})
	go func() {
		defer close(over)
		all.await(waiting)
	}()
	defer func() { cancel(); <-over }()
	for slow := time.After(helperTimeout); ; {
		select {
		case <-over:
			return 0
		case <-slow:
			go func() {
				a.Logf("the command has exited; keeping %s until its other processes end%s", c.Grant, listed(all.remaining()))
			}()
		case <-c.Yield:
			c.yield(all)
		case s := <-a.Signals():
			c.stopped = true
			return s.(syscall.Signal)
		case s := <-all.userSignals:
			all.passUserSignal(s)
		case <-all.suspends:
			suspend(ctx, a, all)
		}
	}
}

// listed returns the first names, as the end of a sentence.
func listed(names []string) string {
	const most = 5
	switch {
	case len(names) == 0:
		return ""
	case len(names) > most:
		names = append(names[:most], fmt.Sprintf("and %d more", len(names)-most))
	}
	return ": " + strings.Join(names, ", ")
}

func (c *Command) yield(all *processTree) {
	c.Yield, c.yielded, c.fate = nil, true, cmp.Or(c.fate, "was told to stop, and")
	all.send(syscall.SIGTERM)
}

// suspend stops the command's processes and this program. It reports whether it has killed them afterwards,
// because the grant of ctx was lost meanwhile.
func suspend(ctx context.Context, a *cli.App, all *processTree) (killed bool) {
	mustKill := func() bool { // Err reads the clock; Done may not be closed yet after a stop
		killed = ctx.Err() != nil && errors.Is(context.Cause(ctx), conclave.ErrLost)
		return killed
	}
	if !all.suspend(mustKill) {
		go a.Logf("not suspending, because a process of the command cannot be stopped")
	}
	return killed
}

// Lost returns the error for the loss of a grant, which says whether the command ran. The caller may
// pass a Command that it has not run.
func (c *Command) Lost(what string, cause error) error {
	return cli.Exit(cli.ExitLost, fmt.Sprintf("%s was lost: %s; the command %s", what, cli.Message(cause), cmp.Or(c.fate, "was not started")))
}

// Abandoned reports whether Run has failed with errAbandoned.
func (c *Command) Abandoned() bool { return c.abandoned }

// Terminated reports, after Run, whether the command was told to stop because its context had ended.
func (c *Command) Terminated() bool { return c.terminated }

// Truncated reports, after Run, whether processes of the command had to be terminated after it had exited.
// Its exit code then does not show that its work is complete.
func (c *Command) Truncated() bool { return c.truncated }

// stopPending reports whether this program has received a stop signal that it has not forwarded.
func (c *Command) stopPending(a *cli.App) bool {
	select {
	case <-c.Stopping:
		return true
	default:
		return len(a.Signals()) > 0
	}
}

// stopFollows reports whether this program also receives a signal that may just have ended the command.
func (c *Command) stopFollows(a *cli.App) bool {
	select {
	case <-a.Signals():
		return true
	case <-c.Stopping:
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
