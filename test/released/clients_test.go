package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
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
			binary := filepath.Join(dir, example.Name())
			if example.Name() == "demo" {
				own := startCluster(t, 1, launch.Conclave.Path(t))
				runUntil(t, exec.Command(binary, "-endpoints", own.urls[0]), "/console/")
				continue
			}
			if example.Name() == "scheduler" && formats[release] >= 15 { // the shop's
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
	})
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
