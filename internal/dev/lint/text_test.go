package lint

import (
	"bytes"
	"path"
	"regexp"
	"strings"
	"testing"
)

// machinePath matches directories that exist on somebody's machine only.
var machinePath = regexp.MustCompile(`(^|[^A-Za-z0-9_./~-])/(?:work|root|farm|home/[a-z]+|Users/[A-Za-z]+)/`)

// TestNoMachinePaths: the repository works wherever it was cloned to.
func TestNoMachinePaths(t *testing.T) {
	r := checkout(t)
	for _, name := range r.files {
		if path.Dir(name) == "internal/dev/lint" {
			continue // spells them
		}
		text, err := r.read(name)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.IndexByte(text, 0) >= 0 {
			continue // binary
		}
		for i, line := range strings.Split(string(text), "\n") {
			if machinePath.MatchString(line) {
				t.Errorf("%s:%d: a path of one machine: %s", name, i+1, strings.TrimSpace(line))
			}
		}
	}
}
