package runner

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/runner/process"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
)

func TestProbeResult(t *testing.T) {
	for line, want := range map[string]string{
		`test "$NAME" = web`:            "",
		"sleep 1 & exit 0":              "",
		"echo broken >&2; exit 3":       "exit status 3: broken",
		"yes | head -c 1000000; exit 1": "exit status 1: y",
		"./missing":                     "exit status 127",
	} {
		p := NewProbe(line, func() []string { return []string{"NAME=web"} })
		err := p.Run(t.Context())
		p.Close()
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || len(err.Error()) > 2*maxProbeOutput) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

// The reaper must leave a probe's exit code to the probe.
func TestProbeBesideReaper(t *testing.T) {
	cmd := shellCommand(t.Context(), "true")
	wait, err := startChild(cmd, probeChild)
	if err != nil {
		t.Fatal(err)
	}
	awaitExit(t, cmd.Process.Pid)
	if reap() {
		t.Error("the reaper does not come back for the zombies behind the probe")
	}
	if err := wait(); err != nil {
		t.Error(err)
	}
}

// awaitExit waits until a process is gone or a zombie.
func awaitExit(t *testing.T, id int) {
	t.Helper()
	testkit.Until(t, 30*time.Second, fmt.Sprint("the exit of process ", id), func() bool {
		return !slices.ContainsFunc(process.List(), func(p process.Info) bool { return p.ID == id && !p.Ended })
	})
}

// Background processes would otherwise accumulate with each check.
func TestProbeLeavesNoProcesses(t *testing.T) {
	for _, line := range []string{
		"sleep 50 & echo $!; exit 1",
		`timeout 50 sh -c 'echo $$; exec sleep 50' & sleep 0.5; exit 1`,
		`timeout 50 sh -c 'echo $$ >&2; exec sleep 50' | cat`,
		`setsid -w sh -c 'echo $$; exec sleep 50'; exit 1`,
	} {
		p := NewProbe(line, func() []string { return nil })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		err := p.Run(ctx)
		cancel()
		p.Close()
		if err == nil {
			t.Fatalf("%s: the probe passed", line)
		}
		child, err := strconv.Atoi(err.Error()[strings.LastIndex(err.Error(), " ")+1:])
		if err != nil {
			t.Fatal(line, err)
		}
		awaitExit(t, child)
	}
}

// A Command that has ended must not wait for a slow probe.
func TestProbeIsNotPartOfCommand(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cmd := shellCommand(ctx, "sleep 40")
	wait, err := startChild(cmd, probeChild)
	if err != nil {
		t.Fatal(err)
	}
	if slices.ContainsFunc(new(processTree).descendants(), func(p process.Info) bool { return p.ID == cmd.Process.Pid }) {
		t.Error("the probe counts as a process of the command")
	}
	cancel()
	if wait() == nil {
		t.Error("the killed probe passed")
	}
}

func TestProbeCloseKillsItsGroup(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	file := filepath.Join(t.TempDir(), "pid")
	p := NewProbe(`sleep 40 & echo $! > "$FILE"; wait`, func() []string { return []string{"FILE=" + file} })
	result := make(chan error, 1)
	go func() { result <- p.Run(t.Context()) }()
	child := 0
	for child == 0 && pause.For(ctx, 5*time.Millisecond) {
		text, _ := os.ReadFile(file) // missing at first
		child, _ = strconv.Atoi(strings.TrimSpace(string(text)))
	}
	p.Close()
	if <-result == nil || p.Run(t.Context()) == nil {
		t.Error("a closed probe passed")
	}
	awaitExit(t, child)
}
