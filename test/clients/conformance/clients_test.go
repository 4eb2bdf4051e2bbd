package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
)

const goDriver launch.Program = "github.com/conclavehq/conclave/test/clients/conformance/godriver"

// client is a library with its driver.
type client struct {
	name string
	// dir has the source. build and run are commands in it; the Go client and the CLI have neither.
	dir        string
	build, run []string
	// artifact is a file in dir that make builds before the tests.
	artifact string
	// exempt has the cases that cannot apply to it, with the reasons. A name that ends with "/" stands for all below it.
	exempt map[string]string
	// With unreachable, some forms of code get no signal:
	// a decorated function has no hold to check, and a task that enters a block may not be the one that runs it.
	unreachable bool
	// cancels is set if its signal can end a block's wait for other code.
	cancels bool
	// withoutPipelines makes the proxy reject them.
	withoutPipelines bool
	// reusable is set if its driver can serve one case after another.
	reusable bool
	// aheadNeedsTwo is set if a single handler claims nothing ahead, because it can block the return of those jobs.
	aheadNeedsTwo bool

	built sync.Once
	err   error
}

var clients = []*client{
	{name: "go", dir: "../../../sdk", exempt: notForGo},
	{name: "python", dir: "../../../clients/python", run: []string{"python3", "-B", "tests/driver.py"}, exempt: notForPython, unreachable: true},
	{name: "asyncio", dir: "../../../clients/python", run: []string{"python3", "-B", "tests/driver_aio.py"}, exempt: notForAsyncio, unreachable: true, cancels: true},
	{
		name: "typescript", dir: "../../../clients/typescript", exempt: notForTypeScript, aheadNeedsTwo: true, reusable: true,
		build: []string{"npm", "run", "--silent", "build:test"}, run: []string{"node", "build/test/driver.js"},
	},
	javaClient,
}

// command returns a new process of a driver.
type command func() *exec.Cmd

func commandIn(dir string, words ...string) command {
	return func() *exec.Cmd {
		cmd := exec.Command(words[0], words[1:]...)
		cmd.Dir = dir
		return cmd
	}
}

func run(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%q: %w\n%s", cmd.Args, err, out)
	}
	return nil
}

// driver builds the client's driver. Outside CI, it skips the test if a tool is missing.
func (c *client) driver(t *testing.T) command {
	t.Helper()
	if c == wrapper {
		return wrapperDriver(t, launch.Conclave.Path(t))
	}
	if c.run == nil {
		return commandIn(".", goDriver.Path(t))
	}
	_, err := exec.LookPath(c.run[0])
	if err == nil && c.build != nil {
		_, err = os.Stat(filepath.Join(c.dir, "node_modules"))
	}
	if err == nil && c.artifact != "" {
		_, err = os.Stat(filepath.Join(c.dir, c.artifact))
	}
	if err != nil && os.Getenv("CI") == "" {
		t.Skipf("run make test/clients/conformance: %v", err)
	}
	testkit.Must(t, err)
	if c.build != nil {
		c.built.Do(func() { c.err = run(commandIn(c.dir, c.build...)()) })
	}
	testkit.Must(t, c.err)
	return commandIn(c.dir, c.run...)
}
