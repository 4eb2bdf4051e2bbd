package conformance

import (
	"encoding/json"
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

var runMutants = flag.Bool("mutants", false, "run TestMutants")

// mutant is a client without one rule.
type mutant struct {
	// Rule names what is removed, and Case the case that must fail.
	Rule, Case string
	// The case's failure must contain one of the texts in Fails.
	Fails []string
	// Each text in Find occurs once in File, and becomes the one in Replace.
	File          string
	Find, Replace []string
	// Open selects a cluster without logins, whose short tokens would have the same effect as the rule.
	Open bool
}

func (c *client) mutants(t *testing.T) (all []mutant) {
	testkit.Must(t, json.Unmarshal(testkit.Value(os.ReadFile(filepath.Join("mutants", c.name+".json")))(t), &all))
	return all
}

// eachMutant runs a subtest for each mutant of each client.
func eachMutant(t *testing.T, test func(*testing.T, *client, mutant)) {
	for _, client := range append(clients, interruptingJava, wrapper) {
		t.Run(client.name, func(t *testing.T) {
			for _, m := range client.mutants(t) {
				t.Run(m.Rule, func(t *testing.T) { test(t, client, m) })
			}
		})
	}
}

func TestMutantsApply(t *testing.T) {
	eachMutant(t, func(t *testing.T, client *client, m mutant) {
		client.mutatedText(t, m)
		if cases[m.Case] == nil || client.whyNot(m.Case) != "" {
			t.Errorf("the client has no case %q", m.Case)
		}
		if len(m.Fails) == 0 || slices.Contains(m.Fails, "") {
			t.Error(`the mutant names no failure in "fails"`)
		}
	})
}

func TestMutants(t *testing.T) {
	if !*runMutants {
		t.Skip("runs in make mutants")
	}
	production, _ := productionCluster(t)
	eachMutant(t, func(t *testing.T, client *client, m mutant) {
		start := client.mutated(t, m) // before any case runs, which a compiler would slow down
		c := production
		if m.Open {
			c = openCluster(t)
		}
		t.Parallel()
		failure, report := (&player{cluster: c, client: client, start: start}).play(t, m.Case, cases[m.Case])
		switch {
		case failure == "":
			t.Errorf("the mutant passes %s\n%s", m.Case, report)
		case !slices.ContainsFunc(m.Fails, func(text string) bool { return strings.Contains(failure, text) }):
			t.Errorf("%s has failed with %q, want %q\n%s", m.Case, failure, m.Fails, report)
		case testtier.WasLate(t):
			t.Errorf("%s may have failed without the mutant: %q", m.Case, failure)
		}
	})
}

// mutatedText returns the text of a mutant's file.
func (c *client) mutatedText(t *testing.T, m mutant) string {
	dir := c.dir
	if c.isJava() {
		dir = filepath.Join(dir, javaSources)
	}
	text := string(testkit.Value(os.ReadFile(filepath.Join(dir, m.File)))(t))
	for i, find := range m.Find {
		if n := strings.Count(text, find); n != 1 {
			t.Fatalf("%s has %q %d times; update the mutant", m.File, find, n)
		}
		text = strings.Replace(text, find, m.Replace[i], 1)
	}
	return text
}

// mutated builds the driver of a mutant.
func (c *client) mutated(t *testing.T, m mutant) command {
	t.Helper()
	c.driver(t)
	original, dir := testkit.Value(filepath.Abs(c.dir))(t), t.TempDir()
	text := c.mutatedText(t, m)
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
