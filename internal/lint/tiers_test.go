package lint

import (
	"go/ast"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// testCommand is one invocation of go test by the Makefile.
type testCommand struct {
	module    string   // its directory
	packages  []string // patterns, relative to the root
	run, skip *regexp.Regexp
}

var testFunction = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// `make ci-full` runs every test of every module exactly once in full, that is, without -short
// and apart from the production profile and the runs without a local replica.
func TestEveryTestRuns(t *testing.T) {
	r := checkout(t)
	commands := fullTestCommands(t, r)
	for _, s := range r.source {
		module := s.dir
		for !r.has(module + "/go.mod") {
			module = path.Dir(module)
		}
		for _, decl := range s.ast.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok || !s.test || f.Recv != nil || !testFunction.MatchString(f.Name.Name) {
				continue
			}
			runs := 0
			for _, c := range commands {
				if c.module == module && within(s.dir, c.packages) && c.run.MatchString(f.Name.Name) && !c.skip.MatchString(f.Name.Name) {
					runs++
				}
			}
			if runs != 1 {
				t.Errorf("%s: make ci-full runs %s %d times; see the tiers in the Makefile and .ci/run", r.at(f), f.Name, runs)
			}
		}
	}
}

// fullTestCommands finds the commands in a dry run of all CI steps.
func fullTestCommands(t *testing.T, r *repo) (commands []testCommand) {
	t.Helper()
	if _, err := exec.LookPath("make"); err != nil || runtime.GOOS != "linux" {
		t.Skip("CI runs on Linux, with make")
	}
	steps, err := output("bash", filepath.Join(r.root, ".ci", "run"), "--list")
	if err != nil {
		t.Fatal(err)
	}
	script, err := output("make", append([]string{"-C", r.root, "--dry-run", "GOTEST=GOTEST"}, strings.Fields(string(steps))...)...)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(script)) {
		words := strings.Fields(strings.ReplaceAll(line, "'", ""))
		repeats := strings.Contains(line, "CONCLAVE_TEST_PROFILE") || strings.Contains(line, "CONCLAVE_TEST_REMOTE")
		if !slices.Contains(words, "GOTEST") || slices.Contains(words, "-short") || repeats {
			continue
		}
		c := testCommand{module: ".", run: regexp.MustCompile(""), skip: regexp.MustCompile("^$")}
		if words[0] == "cd" {
			c.module = words[1]
		}
		for _, word := range words {
			switch flag, value, _ := strings.Cut(word, "="); {
			case flag == "-run":
				c.run = regexp.MustCompile(value)
			case flag == "-skip":
				c.skip = regexp.MustCompile(value)
			case strings.HasPrefix(word, "./"):
				c.packages = append(c.packages, path.Join(c.module, word))
			}
		}
		commands = append(commands, c)
	}
	return commands
}
