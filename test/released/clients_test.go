package released

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// The CLI of the last release creates and reads records on a node of this version.
//
// Promise U1
func TestOldCLI(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old, now := launch.Release(t, launch.LastRelease()), launch.Conclave.Path(t)
	c := startCluster(t, 1, now)
	c.populate(old)
	c.unchanged(c.record(old, looks), c.record(now, looks))
	c.must(old, "elect", "leader", "value", "--", "true")
	c.must(old, "mutex", "break", "held", "--reason", "stuck")
	c.must(old, "lock", "held", "--", "true")
	c.must(old, "endpoint", "hash")
}

// The example programs of the last release run against a node of this version, whether they are built
// with that release's SDK or with the current one.
//
// Promise U1
func TestReleasedExamplePrograms(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	source := launch.Source(t, launch.LastRelease())
	t.Run("released SDK", func(t *testing.T) { runExamples(t, source) })
	t.Run("current SDK", func(t *testing.T) { runExamples(t, manual.Root(t), "-overlay", examplesOverlay(t, source)) })
}

// examplesOverlay returns an overlay file for the go command that replaces the checkout's examples with those of
// a release. An exception keeps its current source.
func examplesOverlay(t *testing.T, source string) string {
	root, replace := manual.Root(t), map[string]string{}
	for _, tree := range []string{root, source} {
		testkit.Must(t, fs.WalkDir(os.DirFS(tree), "examples", func(name string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(name) != ".go" || manual.IsException(path.Dir(name)) {
				return err
			}
			replace[filepath.Join(root, name)] = "" // deleted, unless the release has it
			if tree == source {
				replace[filepath.Join(root, name)] = filepath.Join(source, name)
			}
			return nil
		}))
	}
	file := filepath.Join(t.TempDir(), "overlay.json")
	testkit.Must(t, os.WriteFile(file, testkit.Value(json.Marshal(map[string]any{"Replace": replace}))(t), 0o600))
	return file
}

// runExamples builds the examples of a checkout with further flags, and runs them.
func runExamples(t *testing.T, checkout string, flags ...string) {
	dir := t.TempDir()
	build := launch.Go(checkout, slices.Concat([]string{"build", "-ldflags=-s -w", "-o", dir}, flags, []string{"./examples/..."})...)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the examples: %v\n%s", err, out)
	}
	examples, err := os.ReadDir(dir)
	if err != nil || len(examples) < 3 {
		t.Fatalf("built %v: %v", examples, err)
	}
	c := startCluster(t, 1, launch.Conclave.Path(t))
	running := map[string]*launch.Process{}
	for _, example := range examples {
		binary := filepath.Join(dir, example.Name())
		if example.Name() == "demo" {
			own := startCluster(t, 1, launch.Conclave.Path(t))
			runUntil(t, exec.Command(binary, "-endpoints", own.urls[0]), "/console/")
			continue
		}
		if example.Name() == "scheduler" { // the shop's
			cmd := exec.Command(binary)
			cmd.Env = append(launch.Environment(), "CONCLAVE_ENDPOINTS="+c.urls[0])
			runUntil(t, cmd, "leading in term")
			continue
		}
		cmd := exec.Command(binary, "-endpoints", c.urls[0])
		if example.Name() == "filelock" {
			// Its default of 1 s does not outlast an fsync while other tests link programs.
			cmd.Args = append(cmd.Args, "-ttl=3s")
		}
		cmd.Dir = t.TempDir()
		p, err := launch.Start(cmd)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Kill)
		running[example.Name()] = p
	}
	for name, p := range running {
		if code, err := p.Wait(); code != 0 || err != nil {
			t.Errorf("%s exited with %d, %v:\n%s", name, code, err, p.Tail())
		}
	}
	if revision := c.client(0).ok("KVService/Get", `"key":"k"`).text("revision"); revision == "1" {
		t.Error("the examples did not use the node")
	}
}

// runUntil runs an example that works until it is stopped, and stops it once it has printed a text.
func runUntil(t *testing.T, cmd *exec.Cmd, text string) {
	p, err := launch.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	testkit.Until(t, launch.Patience, text, func() bool { return !p.Runs() || strings.Contains(p.Output(), text) })
	if code, err := p.End(syscall.SIGTERM); code != 0 || err != nil {
		t.Errorf("%s exited with %d, %v:\n%s", filepath.Base(cmd.Path), code, err, p.Tail())
	}
}
