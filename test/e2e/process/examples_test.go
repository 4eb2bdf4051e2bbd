package process

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// exampleTTL is the TTL of what is killed here.
const exampleTTL = 4 * time.Second

// The programs in examples/ do together, in processes of their own, what they do
// alone.
func TestExamples(t *testing.T) {
	dir := t.TempDir()
	build := launch.Go(".", "build", "-o", dir+string(filepath.Separator), "github.com/conclavehq/conclave/examples/...")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the examples: %v\n%s", err, out)
	}
	one := startCluster(t, 1)
	start := func(t *testing.T, name string, args ...string) *example {
		t.Helper()
		args = append([]string{"-endpoints", one.nodes[0].ClientURL}, args...)
		p, err := launch.Start(exec.Command(filepath.Join(dir, name), args...))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Kill)
		return &example{p, t, name}
	}
	t.Run("discovery", func(t *testing.T) { discovery(t, start) })
	t.Run("filelock", func(t *testing.T) { filelock(t, start) })
}

type starter func(t *testing.T, name string, args ...string) *example

// discovery has a client call two services while each of three nodes is lost in turn, the greeting
// changes and a service stops in order. No request fails. Then the other service is killed.
//
// Promises G1, T3.
func discovery(t *testing.T, start starter) {
	t.Parallel()
	three := startCluster(t, 3)
	endpoints := strings.Join(three.endpoints(), ",")
	serve := []string{"-endpoints", endpoints, "-role", "service"}
	killed, stopped := start(t, "discovery", append(serve, "-name", "a")...), start(t, "discovery", append(serve, "-name", "b")...)
	testkit.Eventually(t, patience, func(ctx context.Context) error {
		if n := instances(ctx, three.client); n != 2 {
			return fmt.Errorf("%d services are registered", n)
		}
		return nil
	})
	client := start(t, "discovery", "-endpoints", endpoints, "-role", "client", "-requests", "0", "-every", "5ms")
	client.says(`^client: hello from a$`)
	client.says(`^client: hello from b$`)

	three.loseEach()
	if _, err := three.client.Put(t.Context(), "greeter/greeting", "good day"); err != nil {
		t.Fatal(err)
	}
	client.says(`^client: good day from b$`)
	stopped.stop()
	client.says(`^client: good day from a$`)
	client.stop() // it ends with an error once a request has failed
	if client.mentions(`no instance is serving`) {
		t.Error("for a while there was no service")
	}

	took := watchStalls(t).stopwatch()
	killed.end(syscall.SIGKILL)
	testkit.Eventually(t, patience, func(ctx context.Context) error {
		if n := instances(ctx, three.client); n != 0 {
			return fmt.Errorf("%d services are registered", n)
		}
		return nil
	})
	const ttl = 10 * time.Second      // the SDK's default
	if gone := took(); gone > ttl/4 { // it has release_on_disconnect
		t.Errorf("the killed service was gone after %v, with a TTL of %v", gone, ttl)
	}
}

// instances counts the services of the example that serve.
func instances(ctx context.Context, client *conclave.Client) (n int) {
	for _, err := range client.Instances(ctx, "greeter") {
		if err != nil {
			return -1
		}
		n++
	}
	return n
}

// filelock has three processes count in one file, one of whose workers stalls.
//
// Promise R2.
func filelock(t *testing.T, start starter) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "counter.txt")
	var processes []*example
	for _, name := range []string{"a", "b", "c"} {
		processes = append(processes, start(t, "filelock", "-file", file, "-name", name, "-workers", "2",
			"-increments", "5", "-ttl", exampleTTL.String(), "-stall="+strconv.FormatBool(name == "a")))
	}
	last := 0
	for _, p := range processes {
		count, _ := strconv.Atoi(p.says(`and the file contains (\d+)$`)[1])
		last = max(last, count)
		if code := p.waitExit(); code != 0 {
			t.Errorf("it ended with %d:\n%s", code, p.Output())
		}
	}
	if last != 30 {
		t.Errorf("the file contains %d after 3 processes × 2 workers × 5 increments", last)
	}
	processes[0].says(`^a-1 wakes up and writes with token \d+: rejected by the file`)
}

// loseEach kills the first node and stops the others, each after the one before is back.
func (c *cluster) loseEach() {
	c.t.Helper()
	for i, n := range c.nodes {
		if i == 0 {
			n.Kill()
		} else {
			n.stop()
		}
		n.start()
		n.waitReady()
	}
}

// example is a process of a program in examples/.
type example struct {
	*launch.Process
	t    testing.TB
	name string
}

func (e *example) mentions(pattern string) bool {
	return regexp.MustCompile("(?m)" + pattern).MatchString(e.Output())
}

// says waits for a line and returns its submatches.
func (e *example) says(pattern string) (found []string) {
	e.t.Helper()
	line := regexp.MustCompile("(?m)" + pattern)
	testkit.Eventually(e.t, patience, func(context.Context) error {
		if found = line.FindStringSubmatch(e.Output()); found == nil {
			return fmt.Errorf("%s has no line like %s:\n%s", e.name, pattern, e.Output())
		}
		return nil
	})
	return found
}

// stop ends the process as Ctrl-C does, and fails the test if it complains.
func (e *example) stop() {
	e.t.Helper()
	if code := e.end(syscall.SIGINT); code != 0 {
		e.t.Errorf("%s ended with %d:\n%s", e.name, code, e.Output())
	}
}

func (e *example) end(signal syscall.Signal) int {
	_ = e.Signal(signal) // it may have ended
	return e.waitExit()
}

func (e *example) waitExit() int {
	code, err := e.Wait()
	if err != nil {
		e.t.Error(err)
	}
	return code
}
