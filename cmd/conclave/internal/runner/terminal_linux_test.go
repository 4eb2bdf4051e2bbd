package runner

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// terminal is a pseudo terminal in which a shell runs.
type terminal struct {
	keys *os.File
	mu   sync.Mutex // protects seen
	seen bytes.Buffer
}

// newTerminal runs a script with job control. In it, $RUN COMMAND runs a command as the
// program does under a hold, with its standard input from /dev/null.
func newTerminal(t *testing.T, script string) *terminal {
	t.Helper()
	keys, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skip("no pseudo terminals: ", err)
	}
	number, err := unix.IoctlGetInt(int(keys.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.IoctlSetPointerInt(int(keys.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	screen, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	shell := exec.Command("sh", "-c", "set -m; "+script)
	shell.Env = append(os.Environ(), "UNDER_A_HOLD=1", "RUN="+os.Args[0]+" -test.run ^TestUnderAHold$ -- ")
	shell.Stdin, shell.Stdout, shell.Stderr = screen, screen, screen
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	_ = screen.Close()
	term := &terminal{keys: keys}
	go func() { _, _ = io.Copy(term, keys) }()
	t.Cleanup(func() {
		_ = keys.Close() // hangs up
		_ = shell.Process.Kill()
		_ = shell.Wait()
	})
	return term
}

func (x *terminal) Write(p []byte) (int, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.seen.Write(p)
}

// await waits until the terminal has shown a text.
func (x *terminal) await(t *testing.T, want string) {
	t.Helper()
	testkit.Eventually(t, waitTimeout, func(context.Context) error {
		x.mu.Lock()
		defer x.mu.Unlock()
		if seen := x.seen.String(); !strings.Contains(seen, want) {
			return fmt.Errorf("the terminal never showed %q, but:\n%s", want, seen)
		}
		return nil
	})
}

func (x *terminal) press(t *testing.T, keys string) {
	t.Helper()
	if _, err := x.keys.WriteString(keys); err != nil {
		t.Fatal(err)
	}
}

// TestUnderAHold is the program in the terminal.
func TestUnderAHold(t *testing.T) {
	if os.Getenv("UNDER_A_HOLD") == "" {
		t.Skip("for the tests below")
	}
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	c := Command{Args: []string{"sh", "-c", os.Args[len(os.Args)-1]}, Stdin: strings.NewReader("")}
	code, err := c.Run(t.Context(), cli.New(nil, os.Stdout, os.Stderr, signals))
	fmt.Printf("code %d %v stopped %t, children %t\n", code, err, c.stopped, hasChildren())
}

func TestCommandAsksTheTerminal(t *testing.T) {
	x := newTerminal(t, `$RUN 'echo name?; read name </dev/tty; echo "hello, $name"'`)
	x.await(t, "name?")
	x.press(t, "ada\n")
	x.await(t, "hello, ada")
	x.await(t, "code 0")
}

func TestCommandIsPausedWithUs(t *testing.T) {
	x := newTerminal(t, `$RUN 'echo id $$.; read line </dev/tty; echo "got $line"'; echo paused; read go; fg`)
	x.await(t, ".\r\n")
	x.press(t, "\x1a") // Ctrl-Z
	x.await(t, "paused")
	var id int
	x.mu.Lock()
	_, err := fmt.Sscanf(x.seen.String()[strings.Index(x.seen.String(), "id "):], "id %d.", &id)
	x.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	if stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", id)); !strings.Contains(string(stat), ") T ") {
		t.Errorf("the command is not paused: %s", stat)
	}
	x.press(t, "go\n")
	x.press(t, "more\n")
	x.await(t, "got more")
}

func TestCommandGetsCtrlCOnce(t *testing.T) {
	x := newTerminal(t, `$RUN 'trap "echo caught; n=\$((n+1))" INT; echo ready; while [ -z "$n" ]; do sleep 0.01; done; sleep 0.3; echo $n times; exit 3'`)
	x.await(t, "ready")
	x.press(t, "\x03")
	x.await(t, "1 times")
	x.await(t, "code 3 <nil> stopped true")
}

// waitTimeout limits every wait for another process.
const waitTimeout = 30 * time.Second
