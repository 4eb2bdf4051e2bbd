package runner

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// TestKilledWithItsCommand runs itself as the program, with a command under it, and kills the program, its
// process group or the command's parent.
func TestKilledWithItsCommand(t *testing.T) {
	if os.Getenv("ORPHAN_TEST") != "" {
		c := Command{Args: []string{"sh", "-c", os.Getenv("ORPHAN_TEST")}}
		_, _ = c.Run(t.Context(), cli.New(nil, os.Stdout, os.Stderr, nil))
		return
	}
	const worker = `sh -c "echo \$\$ $PPID; exec sleep 60"`
	for name, line := range map[string]string{
		"command":           "echo $$ $PPID; exec sleep 60",
		"grandchild":        worker + "; exit",
		"daemon":            "(env -i setsid " + worker + " &); exec sleep 60",
		"after the command": worker + " &",
	} {
		for _, target := range []string{"program", "group", "keeper"} {
			if target == "keeper" && name == "after the command" {
				continue // the program adopts the process, and waits for it
			}
			t.Run(name+"/"+target, func(t *testing.T) {
				program := exec.Command(os.Args[0], "-test.run", "^TestKilledWithItsCommand$")
				program.Env, program.SysProcAttr = append(os.Environ(), "ORPHAN_TEST="+line), &syscall.SysProcAttr{Setsid: true}
				out, err := program.StdoutPipe()
				testkit.Must(t, errors.Join(err, program.Start()))
				var id, keeper int
				_, err = fmt.Fscan(out, &id, &keeper)
				testkit.Must(t, err)
				testkit.Until(t, waitTimeout, "the keeper has its own session", func() bool {
					session, _ := unix.Getsid(keeper)
					return session == keeper
				})
				ids := map[string]int{"program": program.Process.Pid, "group": -program.Process.Pid, "keeper": keeper}
				testkit.Must(t, syscall.Kill(ids[target], syscall.SIGKILL))
				_ = program.Wait()
				testkit.Until(t, waitTimeout, "the processes have ended", func() bool { return gone(id) && gone(keeper) })
			})
		}
	}
}

func TestRunWaitsForAllProcesses(t *testing.T) {
	for _, launcher := range []string{"", "timeout 60"} { // that has a process group of its own
		file := filepath.Join(t.TempDir(), "done")
		c := Command{Args: []string{"sh", "-c", launcher + ` sh -c 'sleep 0.3; touch "$0"' "$0" >/dev/null 2>&1 & exit 3`, file}}
		code, err := c.Run(t.Context(), cli.New(nil, io.Discard, io.Discard, nil))
		if _, missing := os.Stat(file); code != 3 || err != nil || missing != nil || c.Truncated() {
			t.Errorf("with %q: got %d, %v; the process's file: %v", launcher, code, err, missing)
		}
	}
}

// A daemon is neither awaited nor killed, also by a later command that is terminated. Other processes are named.
func TestDaemonsOutliveTheirCommand(t *testing.T) {
	const daemon = `setsid sh -c 'echo $$ >"$0"; exec sleep 100' "$0" >/dev/null 2>&1 & until [ -s "$0" ]; do sleep 0.01; done`
	stopping := make(chan struct{})
	for name, c := range map[string]Command{
		"alone":                {Args: []string{"sh", "-c", daemon}},
		"beside a process":     {Args: []string{"sh", "-c", daemon + `; sh -c 'until [ -e "$0.named" ]; do sleep 0.01; done' "$0" &`}},
		"in a stopping worker": {Args: []string{"sh", "-c", "echo started; " + daemon}, Stopping: stopping},
	} {
		file := filepath.Join(t.TempDir(), "pid")
		c.Args = append(c.Args, file)
		var log bytes.Buffer
		logged := onOutput(func() { _ = os.WriteFile(file+".named", nil, 0o600) })
		code, err := c.Run(t.Context(), cli.New(nil, onOutput(func() { close(stopping) }), io.MultiWriter(&log, logged), nil))
		var id int
		testkit.Value(fmt.Sscan(string(testkit.Value(os.ReadFile(file))(t)), &id))(t)
		if code != 0 || err != nil || c.Truncated() {
			t.Errorf("%s: got %d, %v, truncated %t", name, code, err, c.Truncated())
		}
		if text := log.String(); name == "beside a process" && (!strings.Contains(text, `"sh" (PID `) || strings.Contains(text, fmt.Sprintf("PID %d)", id))) {
			t.Errorf("%s: the message is %q", name, text)
		}

		hold, lose := context.WithCancel(t.Context())
		_, err = (&Command{Args: []string{"sh", "-c", "echo running; exec sleep 100"}}).Run(hold, cli.New(nil, onOutput(lose), io.Discard, nil))
		if lose(); err != nil || gone(id) {
			t.Errorf("%s: the daemon has ended: %t; %v", name, gone(id), err)
		}
		_ = syscall.Kill(id, syscall.SIGKILL)
		_, _ = syscall.Wait4(id, nil, 0, nil) // the reaper may be first
	}
}

// The wait for a command's processes is logged, and ends with a stop signal or a loss.
func TestWaitForProcessesEnds(t *testing.T) {
	for _, signaled := range []bool{true, false} {
		hold, lose := context.WithCancel(t.Context())
		signals, end, want := make(chan os.Signal, 1), func() { lose() }, 0
		if signaled {
			end, want = func() { signals <- syscall.SIGINT }, 130
		}
		c := Command{Args: []string{"sh", "-c", "sleep 100 &"}}
		if code, err := c.Run(hold, cli.New(nil, io.Discard, onOutput(end), signals)); code != want || err != nil || !c.Truncated() {
			t.Errorf("signaled %t: got %d, %v, and the process was terminated: %t", signaled, code, err, c.Truncated())
		}
		lose()
	}
}

// User signals reach the command, and not its helpers.
func TestUserSignalsAreForwarded(t *testing.T) {
	for name, s := range map[string]syscall.Signal{"USR1": syscall.SIGUSR1, "USR2": syscall.SIGUSR2} {
		c := Command{Args: []string{"sh", "-c", "sleep 0.5 & trap 'wait $! && exit 7' " + name + "; echo running; wait"}}
		send := onOutput(func() { _ = syscall.Kill(os.Getpid(), s) })
		if code, err := c.Run(t.Context(), cli.New(nil, send, io.Discard, nil)); code != 7 || err != nil || c.stopped {
			t.Errorf("%s: got %d, %v, stopped %t", name, code, err, c.stopped)
		}
	}
}

// The keeper passes on arguments and descriptors unchanged, and adds no descriptor.
func TestKeeperIsTransparent(t *testing.T) {
	fd, err := syscall.Open(os.DevNull, syscall.O_RDONLY, 0) // inheritable
	testkit.Must(t, err)
	defer syscall.Close(fd)
	run := func(direct bool) string {
		var out strings.Builder
		c := Command{Args: []string{"sh", "-c", `printf '[%s]' "$@"; exec ls /proc/self/fd`, "sh", "", "a b\n\"c\\", "\xff"}, LeavesProcesses: direct}
		_, err := c.Run(t.Context(), cli.New(nil, &out, io.Discard, nil))
		testkit.Must(t, err)
		return out.String()
	}
	if kept, direct := run(false), run(true); kept != direct || !strings.Contains(kept, "\xff") {
		t.Errorf("the command printed %q, and %q without a keeper", kept, direct)
	}
}

// gone reports whether a process has ended. It may be a zombie.
func gone(pid int) bool {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return err != nil || strings.Contains(string(stat), ") Z ")
}
