package runner

import (
	"context"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// reaping runs a test in a process of its own that reaps orphans: as an ordinary one, as process 1, and as
// process 1 with the /proc of the outer namespace.
func reaping(t *testing.T, test func(t *testing.T)) {
	if os.Getenv("REAPING_TEST") != "" {
		ReapOrphans()
		test(t)
		return
	}
	self := []string{os.Args[0], "-test.run=^" + t.Name() + "$"}
	for name, launcher := range map[string][]string{
		"subreaper":  {"env"},
		"process 1":  {"unshare", "--pid", "--fork", "--mount-proc"},
		"outer proc": {"unshare", "--pid", "--fork"},
	} {
		t.Run(name, func(t *testing.T) {
			if err := exec.Command(launcher[0], append(launcher[1:], "true")...).Run(); err != nil {
				t.Skip("needs a PID namespace:", err)
			}
			cmd := exec.Command(launcher[0], slices.Concat(launcher[1:], self)...)
			cmd.Env = append(os.Environ(), "REAPING_TEST=1")
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}

func awaitNoChildren(t *testing.T, after string) {
	t.Helper()
	testkit.Until(t, waitTimeout, "no child is left after "+after, func() bool { return !hasChildren() })
}

// Orphans are reaped whenever they exit, also while no command runs, and no exit code is lost.
func TestNoZombiesAreLeft(t *testing.T) {
	reaping(t, func(t *testing.T) {
		probe := func() {
			for _, line := range []string{"sleep 50 & exit 0", "(setsid true &); sleep 0.2", "sleep 50 | cat", "timeout 50 sleep 50 | cat"} {
				p := NewProbe(line, func() []string { return nil })
				ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
				_ = p.Run(ctx) // some time out
				cancel()
				p.Close()
				awaitNoChildren(t, line)
			}
		}
		probe()
		for range 20 {
			const line = "(true &); (sleep 0.2 &); exit 3"
			c := Command{Args: []string{"sh", "-c", line}, Stdin: strings.NewReader("")}
			if code, err := c.Run(t.Context(), cli.New(nil, os.Stdout, os.Stderr, nil)); code != 3 || err != nil {
				t.Fatalf("the command ended with %d, %v", code, err)
			}
		}
		awaitNoChildren(t, "the commands")
	})
}

// A process that has left the command's group is found in every PID namespace.
func TestTreeEndsInEveryNamespace(t *testing.T) {
	reaping(t, func(t *testing.T) {
		signals := make(chan os.Signal, 1)
		c := Command{Args: []string{"sh", "-c", "setsid sh -c 'echo running; exec sleep 100 >/dev/null 2>&1' & wait"}}
		if _, err := c.Run(t.Context(), cli.New(nil, onOutput(func() { signals <- syscall.SIGINT }), io.Discard, signals)); err != nil || !c.Truncated() {
			t.Errorf("got %v, and processes were terminated: %t", err, c.Truncated())
		}
		awaitNoChildren(t, "the signal")
	})
}
