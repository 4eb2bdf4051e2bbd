package conformance

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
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
	// quick, if set, has the only cases of TestProduction. TestSlowInProduction then has all others.
	quick []string
	// extra has the cases of optionalCases that apply to it.
	extra []string
	// missing has the beginnings of the names of cases for features that it does not have.
	missing []string
	// With unreachable, some forms of code get no signal:
	// a decorated function has no hold to check, and a task that enters a block may not be the one that runs it.
	unreachable bool
	// cancels is set if its signal can end a block's wait for other code.
	cancels bool
	// shares is set if it has pipelines that the proxy carries, and shared sessions.
	shares bool
	// aheadNeedsTwo is set if a single handler claims nothing ahead, because it can block the return of those jobs.
	aheadNeedsTwo bool

	built sync.Once
	err   error
}

// ownSessions are the cases for clients that open the sessions of registrations, workers and partitions. A Go program does that itself.
var ownSessions = []string{"WorkerOutlastsItsClaims", "RegistrationInTheBackground", "RegistrationWaitsForItsID", "RegistrationTakesOverAfterRejections", "RejoinsAfterALostSession"}

var clients = []*client{
	{name: "go", dir: "../../../sdk", extra: append([]string{"UnknownDowngrade", "Presence/Killed/partitions"}, loopCases...)},

	{name: "python", dir: "../../../clients/python", run: []string{"python3", "-B", "tests/driver.py"}, extra: slices.Concat([]string{"Fork", "ForkWithoutHooks", "GreenThreads", "Presence/Fork", "Presence/ForkedChildOutlives"}, ownSessions, loopCases), unreachable: true, shares: true},
	{name: "asyncio", dir: "../../../clients/python", run: []string{"python3", "-B", "tests/driver_aio.py"}, extra: slices.Concat(ownSessions, loopCases), unreachable: true, cancels: true, shares: true},
	{
		name: "typescript", dir: "../../../clients/typescript", extra: slices.Concat([]string{"Ahead/LargeBodyStopsClaims", "Presence/Killed/partitions"}, ownSessions, loopCases), shares: true,
		aheadNeedsTwo: true, missing: []string{"Ahead/OneHandler", "Ahead/LateJobsPassNoReturnedOne", "Ahead/Bytes"},
		build: []string{"npm", "run", "--silent", "build:test"}, run: []string{"node", "build/test/driver.js"},
	},
	javaClient,
}

func (c *client) lacks(name string) bool {
	return slices.ContainsFunc(c.missing, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// isSlow reports whether TestProduction has no time for a case.
func (c *client) isSlow(name string) bool {
	if c.quick != nil {
		return !slices.Contains(c.quick, name)
	}
	return isSlow(name)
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

// mutant is a client without one rule.
type mutant struct {
	// Rule names what is removed, and Case the case that must fail.
	Rule, Case string
	// Each text in Find occurs once in File, and becomes the one in Replace.
	File          string
	Find, Replace []string
}

// mutated builds the driver of a mutant.
func (c *client) mutated(t *testing.T, m mutant) command {
	t.Helper()
	c.driver(t)
	original, err := filepath.Abs(c.dir)
	testkit.Must(t, err)
	if c.isJava() {
		m.File = filepath.Join(javaSources, m.File)
	}
	source, err := os.ReadFile(filepath.Join(original, m.File))
	testkit.Must(t, err)
	text, dir := string(source), t.TempDir()
	for i, find := range m.Find {
		if n := strings.Count(text, find); n != 1 {
			t.Fatalf("%s has %q %d times; update the mutant", m.File, find, n)
		}
		text = strings.Replace(text, find, m.Replace[i], 1)
	}
	if c.isJava() {
		return c.javaMutant(t, dir, m.File, text)
	}
	if c.run == nil {
		file, overlay, binary := filepath.Join(dir, "mutant.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "driver")
		replace, err := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(original, m.File): file}})
		testkit.Must(t, errors.Join(err, os.WriteFile(file, []byte(text), 0o600), os.WriteFile(overlay, replace, 0o600)))
		build := func(program launch.Program) {
			testkit.Must(t, run(launch.Go(".", "build", "-ldflags=-s -w", "-overlay", overlay, "-o", binary, string(program))))
		}
		if c == wrapper {
			build(launch.Conclave)
			return wrapperDriver(t, binary)
		}
		build(goDriver)
		return commandIn(".", binary)
	}
	testkit.Must(t, copySource(original, dir))
	testkit.Must(t, os.WriteFile(filepath.Join(dir, m.File), []byte(text), 0o600))
	if c.build != nil {
		testkit.Must(t, run(commandIn(dir, c.build...)()))
	}
	return commandIn(dir, c.run...)
}

// copySource copies a directory without its caches, and links its node_modules.
func copySource(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		switch target := filepath.Join(to, name); {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && entry.Name() == "node_modules":
			if err := os.Symlink(filepath.Join(from, name), target); err != nil {
				return err
			}
			return fs.SkipDir
		case entry.IsDir() && strings.HasPrefix(entry.Name(), "."):
			return fs.SkipDir
		case entry.IsDir():
			return os.Mkdir(target, 0o700)
		default:
			data, err := os.ReadFile(filepath.Join(from, name))
			return errors.Join(err, os.WriteFile(target, data, 0o600))
		}
	})
}
