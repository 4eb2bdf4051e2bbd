package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/internal/testkit"
	"github.com/conclavehq/conclave/internal/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// The CLI of each release creates and reads records on a node of this version.
//
// Promise U1
func TestOldCLI(t *testing.T) {
	testtier.Full(t)
	eachRelease(t, func(t *testing.T, release string) {
		old, now := launch.Release(t, release), launch.Conclave.Path(t)
		c := startCluster(t, 1, now)
		c.populate(old)
		c.unchanged(c.record(old, looks), c.record(now, looks))
		c.must(old, "elect", "leader", "value", "--", "true")
		c.must(old, "mutex", "break", "held", "--reason", "stuck")
		c.must(old, "lock", "held", "--", "true")
		c.must(old, "endpoint", "hash")
	})
}

// The examples of each release, built with that release's SDK, run to completion against a
// node of this version.
//
// Promise U1
func TestOldSDKPrograms(t *testing.T) {
	testtier.Full(t)
	eachRelease(t, func(t *testing.T, release string) {
		dir := t.TempDir()
		build := launch.Go(launch.Source(t, release), "build", "-ldflags=-s -w", "-o", dir, "./examples/...")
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
			if example.Name() == "demo" {
				runDemo(t, filepath.Join(dir, example.Name()))
				continue
			}
			cmd := exec.Command(filepath.Join(dir, example.Name()), "-endpoints", c.urls[0])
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
	})
}

// runDemo runs the one example that works until it is stopped, against a node of its own.
func runDemo(t *testing.T, binary string) {
	c := startCluster(t, 1, launch.Conclave.Path(t))
	p, err := launch.Start(exec.Command(binary, "-endpoints", c.urls[0]))
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	testkit.Until(c, launch.Patience, "the demo to start", func() bool { return !p.Runs() || strings.Contains(p.Output(), "/console/") })
	if code, err := p.End(syscall.SIGTERM); code != 0 || err != nil {
		t.Errorf("demo exited with %d, %v:\n%s", code, err, p.Tail())
	}
}
