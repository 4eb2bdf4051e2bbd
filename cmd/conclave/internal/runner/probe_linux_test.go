package runner

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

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
		p := NewProbe(line, []string{"NAME=web"})
		err := p.Run(t.Context())
		p.Close()
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || len(err.Error()) > 2*maxProbeOutput) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

// The reaper of a Command must leave a probe's exit code to the probe.
func TestProbeBesideReaper(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var reaping sync.WaitGroup
	defer reaping.Wait()
	defer cancel()
	reaping.Go(func() {
		for tree := (&processTree{cmd: new(exec.Cmd)}); ctx.Err() == nil; {
			tree.reap()
		}
	})
	p := NewProbe("true", nil)
	defer p.Close()
	for range 50 {
		if err := p.Run(ctx); err != nil {
			t.Fatal(err)
		}
	}
}

func TestProbeCloseKillsItsGroup(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	file := filepath.Join(t.TempDir(), "pid")
	p := NewProbe(`sleep 40 & echo $! > "$FILE"; wait`, []string{"FILE=" + file})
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
	for alive := true; alive; {
		if !pause.For(ctx, 5*time.Millisecond) {
			t.Fatal("the child of the probe is still running")
		}
		alive = false
		for _, process := range processes() {
			alive = alive || process.id == child && !process.ended
		}
	}
}
