package lint

import (
	"go/ast"
	"go/types"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// testCommand is one invocation of go test by the Makefile.
type testCommand struct {
	module   string   // its directory
	packages []string // patterns, relative to the root
	tier     string   // the argument of .ci/tier, if any
	short    bool
}

var (
	testFunction = regexp.MustCompile(`^(Test|Fuzz|Example)`)
	tierArgument = regexp.MustCompile(`/\.ci/tier" (\w+)`)
	usesShort    = regexp.MustCompile(`^(testing\.Short|testtier\.\w+|profile\.ForTest|launch\.(Release|Source)|site\.New)$`)
	nameFilter   = regexp.MustCompile(` -(test\.)?(run|skip)\b`)
)

// `make ci-full` runs every test of every module exactly once in full, apart from the production profile, the
// race detector and the runs without a local replica. A run with -short counts for a test that it does not affect.
func TestEveryTestRuns(t *testing.T) {
	r := checkout(t)
	commands, selects := fullTestCommands(t, r), tierSelector(t, r)
	hidden := make(map[string]bool) // the directories in which a helper depends on -short
	for _, s := range r.source {
		for _, decl := range s.ast.Decls {
			if f, ok := decl.(*ast.FuncDecl); s.test && !(ok && isTest(f)) && dependsOnShort(decl) {
				hidden[s.dir] = true
			}
		}
	}
	for _, s := range r.source {
		module := s.dir
		for !r.has(module + "/go.mod") {
			module = path.Dir(module)
		}
		for _, decl := range s.ast.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok || !s.test {
				continue
			}
			name := f.Name.Name
			if tier := declaredTier(f); tier != "" && !selects(s.dir, tier, name) {
				t.Errorf("%s: the tier must be declared in the first line of a test", r.at(f))
			}
			if !isTest(f) {
				continue
			}
			runs := 0
			for _, c := range commands {
				if c.short && (hidden[s.dir] || dependsOnShort(f)) {
					continue
				}
				if c.module == module && within(s.dir, c.packages) && (c.tier == "" || selects(s.dir, c.tier, name)) {
					runs++
				}
			}
			if runs != 1 {
				t.Errorf("%s: make ci-full runs %s %d times; see the paths in the Makefile and .ci/run", r.at(f), name, runs)
			}
		}
	}
}

func isTest(f *ast.FuncDecl) bool {
	return f.Recv == nil && f.Name.Name != "TestMain" && testFunction.MatchString(f.Name.Name)
}

// dependsOnShort reports whether a declaration behaves differently under -short.
func dependsOnShort(decl ast.Decl) bool {
	for n := range ast.Preorder(decl) {
		if s, ok := n.(*ast.SelectorExpr); ok && usesShort.MatchString(types.ExprString(s)) {
			return true
		}
	}
	return false
}

// declaredTier returns the tier that a function declares anywhere in its body.
func declaredTier(f *ast.FuncDecl) (tier string) {
	for n := range ast.Preorder(f) {
		if s, ok := n.(*ast.SelectorExpr); ok && types.ExprString(s.X) == "testtier" && s.Sel.Name != "Slow" {
			tier = strings.ToLower(s.Sel.Name)
		}
	}
	return tier
}

// tierSelector returns a function that asks .ci/tier whether a tier has a test.
func tierSelector(t *testing.T, r *repo) func(dir, tier, test string) bool {
	selections := make(map[[2]string]string)
	return func(dir, tier, test string) bool {
		key := [2]string{dir, tier}
		if selections[key] == "" {
			cmd := exec.Command(filepath.Join(r.root, ".ci", "tier"), tier, "echo")
			cmd.Dir = filepath.Join(r.root, dir)
			selections[key] = strings.TrimSpace(string(testkit.Value(cmd.Output())(t)))
		}
		flag, pattern, _ := strings.Cut(selections[key], "=")
		return regexp.MustCompile(pattern).MatchString(test) == (flag == "-test.run")
	}
}

// fullTestCommands finds the commands in a dry run of all CI steps.
func fullTestCommands(t *testing.T, r *repo) (commands []testCommand) {
	t.Helper()
	if _, err := exec.LookPath("make"); err != nil || runtime.GOOS != "linux" {
		t.Skip("CI runs on Linux, with make")
	}
	t.Setenv("MAKEFLAGS", "") // it has the variables of the make that runs this test
	var script []byte
	steps := testkit.Value(output("bash", filepath.Join(r.root, ".ci", "run"), "--list"))(t)
	for step := range strings.FieldsSeq(string(steps)) {
		args := append([]string{"-C", r.root, "--dry-run", "GOTEST=GOTEST", "COMMIT="}, strings.Fields(strings.Replace(step, ":", " TIER=", 1))...)
		script = append(script, testkit.Value(output("make", args...))(t)...)
	}
	for line := range strings.Lines(string(script)) {
		words := strings.Fields(line)
		repeats := strings.Contains(line, "CONCLAVE_TEST_PROFILE") || strings.Contains(line, "CONCLAVE_TEST_REMOTE")
		if !slices.Contains(words, "GOTEST") || slices.Contains(words, "-race") || repeats {
			continue
		}
		if nameFilter.MatchString(line) {
			t.Errorf("the Makefile selects tests by name; use a path or internal/dev/testtier: %s", line)
		}
		c := testCommand{module: ".", short: slices.Contains(words, "-short")}
		if words[0] == "cd" {
			c.module = words[1]
		}
		if m := tierArgument.FindStringSubmatch(line); m != nil {
			c.tier = m[1]
		}
		for _, word := range words {
			if strings.HasPrefix(word, "./") {
				c.packages = append(c.packages, path.Join(c.module, word))
			}
		}
		commands = append(commands, c)
	}
	return commands
}
