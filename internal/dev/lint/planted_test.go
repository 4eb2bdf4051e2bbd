package lint

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// plantedBug is the name of a bug that the fault harness plants.
var plantedBug = regexp.MustCompile(`\bmutant_[0-9a-z]+`)

// TestNoReleaseIsPlanted: what is built for users has none of the bugs that the fault
// harness plants. They are patches of test/faults/planted, and neither the product nor
// what builds it knows of them.
func TestNoReleaseIsPlanted(t *testing.T) {
	r := checkout(t)
	for _, name := range r.files {
		if within(path.Dir(name), []string{"test/faults/..."}) || path.Ext(name) != ".go" && !builds(name) {
			continue
		}
		text, err := r.read(name)
		if err != nil {
			t.Fatal(err)
		}
		if bug := plantedBug.Find(text); bug != nil {
			t.Errorf("%s names %s: bugs are planted by test/faults alone", name, bug)
		}
		if builds(name) && strings.Contains(string(text), "-overlay") {
			t.Errorf("%s builds with -overlay: what it builds would not be these sources", name)
		}
	}
}

// builds reports whether a file says how something is built.
func builds(name string) bool {
	base := path.Base(name)
	switch path.Ext(name) {
	case ".mk", ".sh", ".yaml", ".yml", ".service":
		return true
	}
	return base == "Makefile" || strings.HasPrefix(base, "Dockerfile") || strings.HasPrefix(name, ".ci/") || strings.HasPrefix(name, ".github/")
}
