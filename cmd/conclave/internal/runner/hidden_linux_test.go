package runner

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/pause"
)

// With EXIT_MAIN_THREAD, the test binary is a process that runs without its main thread, and then prints a line.
func init() {
	if os.Getenv("EXIT_MAIN_THREAD") == "" {
		return
	}
	go func() {
		for stat := []byte(nil); !strings.Contains(string(stat), ") Z "); pause.For(context.Background(), time.Millisecond) {
			stat, _ = os.ReadFile("/proc/self/stat")
		}
		fmt.Println("running")
		pause.For(context.Background(), waitTimeout) // until the test terminates it
		os.Exit(0)
	}()
	_, _, _ = syscall.Syscall(syscall.SYS_EXIT, 0, 0, 0) // init runs on the main thread
}

func TestProcessWithoutMainThreadIsTerminated(t *testing.T) {
	reaping(t, func(t *testing.T) {
		hold, lose := context.WithCancel(t.Context())
		defer lose()
		c := Command{Args: []string{"sh", "-c", `EXIT_MAIN_THREAD=1 setsid "$0" & wait`, os.Args[0]}}
		if _, err := c.Run(hold, cli.New(nil, onOutput(lose), io.Discard, nil)); err != nil || hasChildren() {
			t.Errorf("got %v, and a process is left: %t", err, hasChildren())
		}
	})
}

// respawner writes a script that ignores SIGTERM and keeps replacing itself until the test ends. The launcher
// precedes each new shell. It prints a line after 20 of them.
func respawner(t *testing.T, launcher string) (line string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "respawn")
	script := `trap '' TERM; [ $1 = 20 ] && { echo running; exec >/dev/null 2>&1; }; [ $1 -lt 50000 ] || exit; ` + launcher + ` sh $0 $(($1+1)) &`
	if err := os.WriteFile(path, []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	return "sh " + path + " 0"
}

func TestRespawningScriptIsKilled(t *testing.T) {
	reaping(t, func(t *testing.T) {
		for _, earlier := range []string{"true", "sleep 100 >/dev/null 2>&1 & echo $!"} {
			var out strings.Builder
			if _, err := (&Command{Args: []string{"sh", "-c", earlier}, LeavesProcesses: true}).Run(t.Context(), cli.New(nil, &out, io.Discard, nil)); err != nil {
				t.Fatal(err)
			}
			for _, launcher := range []string{"", "setsid"} {
				hold, lose := context.WithCancel(t.Context())
				c := Command{Args: []string{"sh", "-c", respawner(t, launcher) + "; exec sleep 100"}, Grace: Grace{period: 100 * time.Millisecond}}
				if _, err := c.Run(hold, cli.New(nil, onOutput(lose), io.Discard, nil)); err != nil {
					t.Errorf("after %q, with %q: %v", earlier, launcher, err)
				}
				lose()
			}
			var other int
			if _, err := fmt.Sscan(out.String(), &other); err == nil {
				if syscall.Kill(other, syscall.SIGKILL) != nil {
					t.Error("the process of an earlier command was killed")
				}
				_, _ = syscall.Wait4(other, nil, 0, nil) // the reaper may be first
			}
			if reap(); hasChildren() {
				t.Errorf("after %q, the script is still running", earlier)
			}
		}
	})
}

// With a terminal, the command has no group of its own.
func TestRespawningScriptIsKilledInTerminal(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the grace period")
	}
	x := newTerminal(t, `$RUN '`+respawner(t, "")+`; exec sleep 100'; read end`)
	x.await(t, "running")
	x.press(t, "\x03")
	x.await(t, "code 130 <nil> stopped true, children false")
}

// The wait for the helpers of a command that has succeeded ends with the hold.
func TestLossEndsTheWaitForHelpers(t *testing.T) {
	hold, lose := context.WithCancel(t.Context())
	defer lose()
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	defer write.Close()
	signals := make(chan os.Signal, 1)
	go func() {
		for _, step := range []func(){func() { signals <- syscall.SIGTERM }, lose} {
			if _, err := read.Read(make([]byte, 16)); err == nil {
				step()
			}
		}
	}()
	const helper = `while kill -0 $$ 2>/dev/null; do sleep 0.01; done; echo; sleep 0.8`
	c := Command{Args: []string{"sh", "-c", `trap '(` + helper + `) & exit 0' TERM; echo; exec 2>/dev/null; while :; do sleep 0.01; done`}}
	if code, err := c.Run(hold, cli.New(nil, write, write, signals)); code != 0 || err != nil || !c.Truncated() {
		t.Errorf("got %d, %v, and the helper was terminated: %t", code, err, c.Truncated())
	}
}

func TestProbeKillsRespawningScript(t *testing.T) {
	reaping(t, func(t *testing.T) {
		line := respawner(t, "") + " | head -n 1"
		p := NewProbe(line, func() []string { return nil })
		defer p.Close()
		if err := p.Run(t.Context()); err != nil {
			t.Error(err)
		}
		awaitNoChildren(t, line)
	})
}
