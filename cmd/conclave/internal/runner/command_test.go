//go:build unix

package runner

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// The tests have bounds in real time, because they are about signals and processes.
func TestMain(m *testing.M) {
	testtier.EachTimed(m)
	m.Run()
}

func TestChildExitCodes(t *testing.T) {
	for script, want := range map[string]int{
		"exit 0":         0,
		"exit 3":         3,
		"kill -TERM $$":  128 + 15,
		"test $NAME = x": 0,
	} {
		c := Command{Args: []string{"sh", "-c", script}, Env: []string{"NAME=x"}, Stdin: strings.NewReader("")}
		got, err := c.Run(t.Context(), cli.New(nil, io.Discard, io.Discard, nil))
		if err != nil || got != want {
			t.Errorf("%q: got %d, %v; want %d", script, got, err, want)
		}
	}
}

func TestChildReadsItsInput(t *testing.T) {
	var out strings.Builder
	c := Command{Args: []string{"cat"}, Stdin: strings.NewReader("the body")}
	if _, err := c.Run(t.Context(), cli.New(nil, &out, io.Discard, nil)); err != nil || out.String() != "the body" {
		t.Errorf("got %q, %v", out.String(), err)
	}
}

// TestChildEndsWithWhatItRunsUnder: the processes that the command started end, too.
func TestChildEndsWithWhatItRunsUnder(t *testing.T) {
	testtier.Slow(t)
	ctx, lose := context.WithCancel(t.Context())
	defer lose()
	read, write := io.Pipe()
	go func() {
		defer read.Close()
		if line, err := bufio.NewReader(read).ReadString('\n'); err == nil && line == "running\n" {
			lose()
		}
	}()
	c := Command{Args: []string{"sh", "-c", "echo running; sleep 60 & wait"}, Stdin: strings.NewReader("")}
	got, err := c.Run(ctx, cli.New(nil, write, io.Discard, nil))
	if err != nil || got != 128+15 {
		t.Errorf("got %d, %v; want the exit code of SIGTERM", got, err)
	}
}

// TestChildIsStoppedWithUs: the command gets the signal that this program gets, and what
// it started has ended, too, when run returns.
func TestChildIsStoppedWithUs(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT} {
		signals := make(chan os.Signal, 1)
		read, write := io.Pipe()
		started := make(chan int, 1)
		go func() {
			defer read.Close()
			var id int
			if _, err := fmt.Fscan(read, &id); err == nil {
				started <- id
				signals <- signal
			}
		}()
		// sleep ignores what ends the shell, as with nohup, unless that is SIGTERM.
		c := Command{Args: []string{"sh", "-c", "trap '' HUP QUIT; sleep 60 >/dev/null 2>&1 & trap - HUP QUIT; echo $!; wait"}, Stdin: strings.NewReader("")}
		got, err := c.Run(t.Context(), cli.New(nil, write, io.Discard, signals))
		if err != nil || got != 128+int(signal) || !c.stopped {
			t.Errorf("%v: got %d, %v, stopped %t", signal, got, err, c.stopped)
		}
		if id := <-started; syscall.Kill(id, 0) == nil {
			t.Errorf("%v: process %d outlived its command", signal, id)
			_ = syscall.Kill(id, syscall.SIGKILL)
		}
	}
}

// TestChildHasItsTime: a command that is told to stop may take longer than one whose lock
// is lost.
func TestChildHasItsTime(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	signals := make(chan os.Signal, 1)
	read, write := io.Pipe()
	go func() {
		defer read.Close()
		if line, err := bufio.NewReader(read).ReadString('\n'); err == nil && line == "running\n" {
			signals <- syscall.SIGTERM
		}
	}()
	c := Command{Args: []string{"sh", "-c", "trap 'sleep 5.5; exit 7' TERM; echo running; while :; do sleep 0.01; done"}, Stdin: strings.NewReader("")}
	if got, err := c.Run(t.Context(), cli.New(nil, write, io.Discard, signals)); err != nil || got != 7 {
		t.Errorf("got %d, %v; want its own exit code", got, err)
	}
}

// TestChildIsNotStartedAfterASignal: the signal may come at the moment of the grant.
func TestChildIsNotStartedAfterASignal(t *testing.T) {
	signals := make(chan os.Signal, 1)
	signals <- syscall.SIGTERM
	var out strings.Builder
	c := Command{Args: []string{"echo", "started"}, Stdin: strings.NewReader("")}
	_, err := c.Run(t.Context(), cli.New(nil, &out, io.Discard, signals))
	if err == nil || out.String() != "" || !c.stopped {
		t.Errorf("got %v and the output %q, stopped %t", err, out.String(), c.stopped)
	}
}

func TestChildThatCannotStart(t *testing.T) {
	c := Command{Args: []string{"no-such-program"}, Stdin: strings.NewReader("")}
	a := cli.New(nil, io.Discard, io.Discard, nil)
	_, err := c.Run(t.Context(), a)
	if message, code := a.Explain(t.Context(), err); code != cli.ExitCannotStart || !strings.Contains(message, "no-such-program") {
		t.Errorf("got %v; want a sentence with the name", err)
	}
}
