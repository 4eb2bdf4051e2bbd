package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner/process"
	conclave "github.com/conclavehq/conclave/sdk"
)

type writerFunc func(text string)

func (f writerFunc) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

// onOutput returns a writer that calls f at the first write.
func onOutput(f func()) io.Writer {
	f = sync.OnceFunc(f)
	return writerFunc(func(string) { f() })
}

// A script that traps the terminal's signal exits without its workers, which ignore that signal.
func TestTerminalSignalEndsTheTree(t *testing.T) {
	for name, c := range map[string]struct{ key, code string }{"Ctrl-C": {"\x03", "130"}, "Ctrl-C and success": {"\x03", "0"}, `Ctrl-\`: {"\x1c", "131"}} {
		t.Run(name, func(t *testing.T) {
			x := newTerminal(t, fmt.Sprintf(`$RUN 'trap "exit %s" INT QUIT; sh -c "echo id \$\$.; exec sleep 100" & wait'; read end`, c.code))
			x.await(t, ".\r\n")
			var id int
			x.mu.Lock()
			_, err := fmt.Sscanf(x.seen.String(), "id %d.", &id)
			x.mu.Unlock()
			if err != nil {
				t.Fatal(err)
			}
			x.press(t, c.key)
			x.await(t, "code "+c.code+" <nil> stopped true")
			if !gone(id) {
				t.Error("the worker outlived the command")
				_ = syscall.Kill(id, syscall.SIGKILL)
			}
		})
	}
}

// A service manager signals all processes at once, so the command may exit before this program gets its signal.
func TestSignalAfterTheExitEndsTheTree(t *testing.T) {
	signals := make(chan os.Signal, 1)
	defer func() { listProcesses = process.List }()
	listings := 0
	listProcesses = func() []process.Info { // with a child, the first listing precedes the command, and the second follows it
		if listings++; listings == 2 {
			signals <- syscall.SIGTERM
		}
		return process.List()
	}
	earlier := shellCommand(t.Context(), "sleep 100")
	wait, err := startChild(earlier, probeChild)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = earlier.Cancel(), wait() }()
	var out strings.Builder
	// Only a listing finds a worker outside the command's group.
	c := Command{Args: []string{"sh", "-c", "setsid sh -c 'sleep 100 >/dev/null 2>&1 & echo $!'; exit"}, LeavesProcesses: true}
	if code, err := c.Run(t.Context(), cli.New(nil, &out, io.Discard, signals)); code != 0 || err != nil || !c.stopped {
		t.Errorf("got %d, %v, stopped %t", code, err, c.stopped)
	}
	var id int
	if _, err := fmt.Sscan(out.String(), &id); err != nil {
		t.Fatal(err)
	}
	if !gone(id) {
		t.Error("the worker outlived the command")
		_ = syscall.Kill(id, syscall.SIGKILL)
	}
}

type detachable struct {
	fakeSession
	detached bool
}

func (s *detachable) Detach() { s.detached = true }

// The hold is kept for a process that cannot be killed. After a loss, the session is left to expire.
func TestUnkillableProcessKeepsTheHold(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the grace period")
	}
	kill, timeout := killProcess, killTimeout
	defer func() { killProcess, killTimeout = kill, timeout }()
	killProcess, killTimeout = func(int) {}, 50*time.Millisecond

	hold, lose := context.WithCancelCause(t.Context())
	defer lose(nil)
	s := &detachable{fakeSession: fakeSession{t.Context(), 10 * time.Second, time.Now().Add(time.Hour)}}
	signals, id := make(chan os.Signal, 1), make(chan int, 1)
	stdout := writerFunc(func(text string) {
		var n int
		_, _ = fmt.Sscan(text, &n) // checked below
		id <- n
		signals <- syscall.SIGINT
	})
	stderr := writerFunc(func(text string) {
		if strings.Contains(text, `keeping mutex "m"`) {
			lose(conclave.ErrBroken)
		}
	})
	c := Command{
		Args:  []string{"sh", "-c", `setsid sh -c 'trap "" TERM; echo $$; exec sleep 100 >/dev/null 2>&1' 2>/dev/null & wait`},
		Grant: `mutex "m"`, Grace: Grace{session: s},
	}
	_, err := c.Run(hold, cli.New(nil, stdout, stderr, signals))
	worker := <-id
	if worker <= 0 {
		t.Fatal("the worker printed no ID")
	}
	defer kill(worker)
	if !errors.Is(err, errAbandoned) || hold.Err() == nil || !s.detached {
		t.Errorf("got %v; the hold has ended: %v, and the session is detached: %t", err, hold.Err(), s.detached)
	}
}

// The error of a loss says whether the command ran, and a command that outlasts a break is reported.
func TestLossSaysWhetherTheCommandRan(t *testing.T) {
	for want, c := range map[string]struct {
		line   string
		before bool
	}{
		"the command was not started":                {"true", true},
		"was told to stop, and exited with code 143": {"echo running; exec sleep 100", false},
		"the command had already exited with code 3": {"exit 3", false},
	} {
		hold, lose := context.WithCancelCause(t.Context())
		if c.before {
			lose(conclave.ErrBroken)
		}
		command := Command{Args: []string{"sh", "-c", c.line}}
		a := cli.New(nil, onOutput(func() { lose(conclave.ErrBroken) }), io.Discard, nil)
		_, _ = command.Run(hold, a)
		lose(nil)
		if message, code := a.Explain(t.Context(), command.Lost("the lock", conclave.ErrBroken)); code != cli.ExitLost || !strings.HasSuffix(message, want) {
			t.Errorf("got %q with exit code %d, want %q", message, code, want)
		}
	}
}

func TestOverlapIsLogged(t *testing.T) {
	hold, lose := context.WithCancelCause(t.Context())
	defer lose(nil)
	stdin, finish, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer stdin.Close()
	c := Command{
		Args: []string{"sh", "-c", "trap '' TERM; echo running; read line; exit 0"}, Stdin: stdin,
		Grant: `mutex "m"`, Grace: Grace{session: fakeSession{t.Context(), time.Second, time.Now().Add(time.Hour)}},
	}
	stderr := writerFunc(func(text string) {
		if strings.Contains(text, `mutex "m" was lost, and the command is still running`) {
			_ = finish.Close()
		}
	})
	if code, err := c.Run(hold, cli.New(nil, onOutput(func() { lose(&conclave.Error{Reason: "BROKEN"}) }), stderr, nil)); code != 0 || err != nil {
		t.Errorf("the command ended with %d, %v before the overlap was logged", code, err)
	}
}
