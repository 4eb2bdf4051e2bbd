// Package manual reads the commands that the manual prints, so that tests can execute them.
package manual

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/rig/launch"
)

// timeout bounds one block of commands.
const timeout = 2 * time.Minute

// Root returns the root of the repository.
func Root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	for err == nil && dir != filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "docs", "operations.md")); err == nil {
			return dir
		}
		dir = filepath.Dir(dir)
	}
	t.Fatal("the working directory is not in the repository: ", err)
	return ""
}

// Blocks returns the fenced blocks of a page in docs, from a heading to the next one of any level.
// It fails the test unless there are want of them, so that a new block does not go untested.
func Blocks(t testing.TB, page, heading string, want int) []string {
	t.Helper()
	return BlocksIn(t, Root(t), page, heading, want)
}

// BlocksIn is Blocks for the manual of another checkout, such as a release.
func BlocksIn(t testing.TB, root, page, heading string, want int) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	var blocks []string
	var block, indent string
	inside, fenced := false, false
	for line := range strings.Lines(string(text)) {
		switch bare := strings.TrimLeft(line, " "); {
		case strings.HasPrefix(bare, "```"):
			if fenced && inside {
				blocks = append(blocks, block)
			}
			fenced, block, indent = !fenced, "", line[:len(line)-len(bare)]
		case fenced:
			block += strings.TrimPrefix(line, indent)
		case strings.HasPrefix(line, "#"):
			inside = strings.TrimSpace(strings.TrimLeft(line, "#")) == heading
		}
	}
	if len(blocks) != want {
		t.Fatalf("%q in docs/%s has %d blocks of commands, and the test executes %d", heading, page, len(blocks), want)
	}
	return blocks
}

// Try executes commands with bash in a directory, up to the first that fails, and returns their
// output. env has further variables, as NAME=VALUE.
func Try(ctx context.Context, dir string, env []string, commands string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", commands)
	cmd.Dir, cmd.Env, cmd.WaitDelay = dir, append(launch.Environment(), env...), time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// Run is Try for commands that must succeed.
func Run(t testing.TB, dir string, env []string, commands string) string {
	t.Helper()
	out, err := Try(t.Context(), dir, env, commands)
	if err != nil {
		t.Fatalf("%s\n%v\n%s", commands, err, out)
	}
	return out
}

// Path returns a PATH variable in which programs, given by name, come first.
func Path(t testing.TB, programs map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, program := range programs {
		if err := os.Symlink(program, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	return "PATH=" + dir + string(os.PathListSeparator) + os.Getenv("PATH")
}
