//go:build unix

package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner/process"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

// fakeSession is a session that is never renewed.
type fakeSession struct {
	ctx       context.Context
	ttl       time.Duration
	holdUntil time.Time
}

func (s fakeSession) Context() context.Context { return s.ctx }
func (s fakeSession) Remaining() time.Duration { return max(0, time.Until(s.holdUntil)) }
func (fakeSession) Detach()                    {}
func (s fakeSession) TTL() time.Duration       { return s.ttl }

// All times count from the session's last renewal. Its TTL is 10 s, and hold-until is at 7.5 s.
func TestGraceEnds(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	reports := func(left time.Duration) func(context.Context) (time.Duration, error) {
		return func(context.Context) (time.Duration, error) { return left, nil }
	}
	denied := func(context.Context) (time.Duration, error) { return time.Minute, errors.New("denied") }
	silent := func(ctx context.Context) (time.Duration, error) { <-ctx.Done(); return 0, ctx.Err() }
	for name, test := range map[string]struct {
		cause             error
		delay, lost, want time.Duration
		delayLeft         func(context.Context) (time.Duration, error)
	}{
		"expiry":                           {conclave.ErrSessionExpired, 0, 7500 * ms, 9500 * ms, nil},
		"expiry with a delay of one TTL":   {conclave.ErrSessionExpired, 10 * s, 7500 * ms, 9500 * ms, nil},
		"expiry that is noticed late":      {conclave.ErrSessionExpired, 0, 9 * s, 9500 * ms, nil},
		"break":                            {conclave.ErrBroken, 0, s, 6 * s, nil},
		"break, and then expiry":           {conclave.ErrBroken, 0, 7 * s, 9500 * ms, nil},
		"break with a long delay":          {conclave.ErrBroken, 10 * s, s, 6 * s, nil},
		"break with a reported delay":      {conclave.ErrBroken, 2 * s, 3 * s, 3700 * ms, reports(700 * ms)},
		"break that is reported late":      {conclave.ErrBroken, 2 * s, 3 * s, 3 * s, reports(-s)},
		"break with an unreadable delay":   {conclave.ErrBroken, 4 * s, s, 3460 * ms, denied},
		"break without a further response": {conclave.ErrBroken, 2 * s, 3 * s, 3500 * ms, silent},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				alive, cancel := context.WithTimeout(t.Context(), max(7500*ms, test.lost))
				defer cancel()
				hold, cancel := context.WithTimeoutCause(t.Context(), test.lost, test.cause)
				defer cancel()
				g := new(SessionFlags).ReserveGrace(10*s, test.delay)
				g.session, g.DelayLeft = fakeSession{alive, 10 * s, began.Add(7500 * ms)}, test.delayLeft
				over, stop := g.watch(hold)
				defer stop()
				if pause.For(over, time.Minute); time.Since(began) != test.want {
					t.Errorf("the command is killed at %v, want %v", time.Since(began), test.want)
				}
			})
		})
	}
}

// The next holder can start one TTL after the last renewal, or one lock-delay after it if the hold was
// broken. The SDK ends the session early by at least the reserved time.
func TestReservedGraceEndsInTime(t *testing.T) {
	for _, ttl := range []time.Duration{time.Second, 3 * time.Second, 10 * time.Second, time.Minute} {
		for delay := time.Duration(0); delay <= cli.MaxLockDelay; delay += time.Second / 2 {
			var flags SessionFlags
			g := flags.ReserveGrace(ttl, delay)
			holdUntil := ttl - min(flags.grace, ttl/4)
			if holdUntil+g.period >= max(ttl, delay) || holdUntil+g.delayEnd >= delay {
				t.Errorf("TTL %v, delay %v: %+v outlasts the hold", ttl, delay, g)
			}
			if ttl >= 3*time.Second && delay >= ttl+grace && g.period != grace {
				t.Errorf("TTL %v, delay %v: the grace period is only %v", ttl, delay, g.period)
			}
		}
	}
}

// A process that ignores SIGTERM is killed after the grace period of the loss, also if a stop signal has
// ended its parent before.
func TestLossKillsTheProcessTree(t *testing.T) {
	testtier.Slow(t)
	for _, stopFirst := range []bool{false, true} {
		ctx, lose := context.WithCancelCause(t.Context())
		read, write, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		signals, lostAt := make(chan os.Signal, 1), make(chan time.Time, 1)
		var shell, worker int
		go func() {
			if _, err := fmt.Fscan(read, &shell, &worker); err == nil && stopFirst {
				signals <- syscall.SIGTERM
				for syscall.Kill(shell, 0) == nil && pause.For(ctx, 10*time.Millisecond) {
				}
				pause.For(ctx, grace/25)
			}
			lostAt <- time.Now()
			lose(conclave.ErrSessionExpired)
		}()
		c := Command{Args: []string{"sh", "-c", "trap '' TERM; sleep 60 & trap - TERM; echo $$ $!; wait"}, Grace: Grace{period: grace / 10}}
		_, err = c.Run(ctx, cli.New(nil, write, write, signals))
		if took := time.Since(<-lostAt); err != nil || took < grace/10 || took > grace*3/4 || syscall.Kill(worker, 0) == nil {
			t.Errorf("stop signal %t: got %v after %v; want the worker to be killed after %v", stopFirst, err, took, grace/10)
		}
		if err := errors.Join(read.Close(), write.Close()); err != nil {
			t.Error(err)
		}
	}
}

// On a host with many processes, listing them must not delay the kill. Here the list is complete only
// after the worker has closed its end of a pipe by exiting.
func TestKillDoesNotWaitForTheProcessList(t *testing.T) {
	if !adoptsOrphans {
		t.Skip("this system must list the processes before it kills any")
	}
	lost, lose := context.WithCancel(t.Context())
	lose()
	for name, kill := range map[string]func(context.Context, *processTree, <-chan exit){
		"while the command runs": func(overdue context.Context, all *processTree, ended <-chan exit) {
			_ = new(Command).supervise(lost, overdue, cli.New(nil, io.Discard, io.Discard, nil), all, ended) // ended has no error
		},
		"after it has exited": func(overdue context.Context, all *processTree, _ <-chan exit) { all.end(lost, overdue, func() {}) },
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.Command("sh", "-c", "sleep 20; echo survived")
			cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			out, err := cmd.StdoutPipe()
			if err = errors.Join(err, cmd.Start()); err != nil {
				t.Fatal(err)
			}
			overdue, end := context.WithCancel(t.Context())
			defer end()
			defer func() { listProcesses = process.List }()
			ended := make(chan exit, 1)
			report := sync.OnceFunc(func() { ended <- exit{} }) // the list is read until the killed processes are gone
			listProcesses = func() []process.Info {
				end()
				if text, err := io.ReadAll(out); err != nil || len(text) > 0 {
					t.Errorf("the command printed %q, %v", text, err)
				}
				report()
				return nil
			}
			kill(overdue, &processTree{process: cmd.Process, id: cmd.Process.Pid}, ended)
			if cmd.Wait() == nil {
				t.Error("the command was not killed")
			}
		})
	}
}

func TestChildIsNotStartedAfterALoss(t *testing.T) {
	ctx, lose := context.WithCancelCause(t.Context())
	lose(conclave.ErrSessionExpired)
	var out strings.Builder
	a := cli.New(nil, &out, io.Discard, nil)
	_, err := (&Command{Args: []string{"echo", "started"}}).Run(ctx, a)
	if err == nil {
		t.Fatalf("the command was started, and printed %q", out.String())
	}
	if _, code := a.Explain(t.Context(), err); code != cli.ExitLost {
		t.Errorf("got %v with exit code %d", err, code)
	}
}
