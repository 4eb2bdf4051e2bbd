//go:build unix

package guide

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// step is an sh block of the tutorial. want is the text block that follows it, if there is one.
type step struct {
	block
	want string
}

// endOfStep separates the output of two steps.
const endOfStep = "=== end of step ==="

var (
	// volatile matches output that differs between runs: hosts, process and session IDs, and times.
	volatile = regexp.MustCompile(`\S+ \(pid \d+\)|session: +\d+|\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \S+|in [\d.]+m?s`)
	// jobNotice matches the shell's report of a killed background job, which the page omits.
	jobNotice = regexp.MustCompile(`(?m)^bash: line \d+: +\d+ Killed.*\n`)
)

func tutorialSteps(t *testing.T, root string) (steps []step) {
	previous := ""
	for _, b := range readBlocks(t, filepath.Join(root, "docs", "tutorial.md")) {
		switch {
		case b.language == "sh":
			steps = append(steps, step{block: b})
		case b.language == "text" && previous == "sh":
			steps[len(steps)-1].want = b.text
		default:
			t.Fatalf("docs/tutorial.md:%d: want an sh block, or a text block with its output", b.line)
		}
		previous = b.language
	}
	if len(steps) == 0 {
		t.Fatal("docs/tutorial.md has no commands")
	}
	return steps
}

// runInClone executes a script in a directory that has bin/conclave, and returns its output.
func runInClone(t *testing.T, script string) (string, error) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(launch.Conclave.Path(t), filepath.Join(dir, "bin", "conclave")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*launch.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", script)
	cmd.Dir, cmd.Env = dir, append(launch.Environment(), "TMPDIR="+dir, "LC_ALL=C")
	// The shell has its own process group, so a failed run leaves no background job behind.
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setpgid: true}, time.Second
	out, err := cmd.CombinedOutput()
	if cmd.Process != nil && syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) == nil && err == nil {
		t.Error("the tutorial leaves processes running")
	}
	return string(out), err
}

// TestTutorial runs all steps in one shell, with only the ports replaced, and compares the output
// of each step with the page.
func TestTutorial(t *testing.T) {
	testtier.Slow(t)
	manual.EachVersion(t, followTutorial)
}

// followTutorial also runs the steps that are exceptions, because later ones depend on them.
func followTutorial(t *testing.T, v manual.Version) {
	steps := tutorialSteps(t, v.Root)
	var script strings.Builder
	for _, s := range steps {
		fmt.Fprintf(&script, "%secho '%s'\n", s.text, endOfStep)
	}
	var ports []string
	for i, address := range launch.Addresses(6) {
		ports = append(ports, fmt.Sprintf("127.0.0.1:74%d%d", i/2+1, i%2), address)
	}
	out, err := runInClone(t, strings.NewReplacer(ports...).Replace(script.String()))

	rest := jobNotice.ReplaceAllString(out, "")
	for _, s := range steps {
		got, after, finished := strings.Cut(rest, endOfStep+"\n")
		differs := volatile.ReplaceAllString(got, "…") != volatile.ReplaceAllString(s.want, "…")
		if !finished || differs && !v.Excepts(fmt.Sprint("docs/tutorial.md:", s.line)) {
			t.Fatalf("docs/tutorial.md:%d (finished: %t, shell error: %v)\n%s\ngot:\n%s\nwant:\n%s", s.line, finished, err, s.text, got, s.want)
		}
		rest = after
	}
	if err != nil {
		t.Fatal(err)
	}
}
