package planted

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// root is the module.
const root = "../../.."

var alive = flag.Bool("alive", false, "run the tests of all plants, not only of those in recipes; takes minutes")

// Each plant applies to the sources as they are, says everything, and names a test that
// is there.
func TestPlants(t *testing.T) {
	for _, p := range All {
		if _, err := p.Overlay(t.Context(), root, t.TempDir()); err != nil {
			t.Error(err)
		}
		if !hasTest(t, p.Package, p.Test) {
			t.Errorf("%s: %s has no %s", p.Name, p.Package, p.Test)
		}
		if p.Name == "" || p.Bug == "" || p.Fault == "" || p.Workloads == "" || p.Checker == "" {
			t.Errorf("%s: something is not said", p.Name)
		}
	}
}

// hasTest reports whether a package of the module has a test.
func hasTest(t *testing.T, pkg, test string) bool {
	t.Helper()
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

// requireCompiles builds the packages that a plant changes.
func requireCompiles(t *testing.T, p Plant) {
	overlay, err := p.Overlay(t.Context(), root, t.TempDir())
	testkit.Must(t, err)
	patched, err := p.Patched(t.Context(), root, t.TempDir())
	testkit.Must(t, err)
	cmd := exec.CommandContext(t.Context(), "go", "build", "-overlay", overlay)
	for file := range patched {
		cmd.Args = append(cmd.Args, filepath.Dir(file))
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// The test that each plant names fails because of it. Those of rules are always run, the
// others with -alive. Without it, they are only compiled.
func TestPlantsAreAlive(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a package for each plant")
	}
	for _, p := range All {
		t.Run(p.Name, func(t *testing.T) {
			if !*alive && p.Package != "./recipes" {
				requireCompiles(t, p)
				return
			}
			overlay, err := p.Overlay(t.Context(), root, t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			cmd := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-failfast", "-timeout=2m", "-vet=off",
				"-overlay", overlay, "-run", "^"+p.Test+"$", p.Package)
			cmd.Dir = root
			out, err := cmd.CombinedOutput()
			if err == nil || !strings.Contains(string(out), "--- FAIL: "+p.Test) {
				t.Errorf("%s does not fail: %v\n%s", p.Test, err, out)
			}
		})
	}
}
