package planted

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// root is the module.
const root = "../../.."

var alive = flag.Bool("alive", false, "run TestPlantsAreAlive")

// Each plant applies to the sources as they are, says everything, and names a test that
// is there.
func TestPlants(t *testing.T) {
	for _, p := range All {
		t.Run(p.Name, func(t *testing.T) {
			if _, err := p.Overlay(t.Context(), root, t.TempDir()); err != nil {
				t.Error(err)
			}
			if !hasTest(t, p.Package, p.Test) {
				t.Errorf("%s: %s has no %s", p.Name, p.Package, p.Test)
			}
			if p.Name == "" || p.Bug == "" || p.Fault == "" || p.Workloads == "" || p.Checker == "" {
				t.Errorf("%s: something is not said", p.Name)
			}
		})
	}
}

// hasTest reports whether a package of the module has a test.
func hasTest(t *testing.T, pkg, test string) bool {
	t.Helper()
	test, _, _ = strings.Cut(test, "/")
	files, err := filepath.Glob(filepath.Join(root, pkg, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(text), "\nfunc "+test+"(") {
			return true
		}
	}
	return false
}

// A test that was renamed is noticed.
func TestHasTest(t *testing.T) {
	if !hasTest(t, "test/faults/planted", "TestHasTest") || hasTest(t, "test/faults/planted", "TestHas") {
		t.Error("tests are not found by their names")
	}
}

// The test that each plant names fails because of it.
func TestPlantsAreAlive(t *testing.T) {
	if !*alive {
		t.Skip("runs in make mutants")
	}
	for _, p := range All {
		t.Run(p.Name, func(t *testing.T) {
			overlay, err := p.Overlay(t.Context(), root, t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			cmd := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-failfast", "-timeout=10m", "-vet=off", "-run", "^"+p.Test+"$", p.Package)
			// The programs and the simulation that the test builds must have the plant too.
			cmd.Dir, cmd.Env = root, append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -overlay="+overlay, "CONCLAVE_TEST_OVERLAY="+overlay, "CONCLAVE_TEST_BINARY=")
			out, err := cmd.CombinedOutput()
			if err == nil || !strings.Contains(string(out), "--- FAIL: "+p.Test) {
				t.Errorf("%s does not fail: %v\n%s", p.Test, err, out)
			}
		})
	}
}
