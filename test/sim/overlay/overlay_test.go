package overlay

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestEditsApply(t *testing.T) {
	root, err := goRoot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	source := filepath.Join(root, "src")
	if _, err := generate(source, edits); err != nil {
		t.Fatal(err)
	}
	_, err = generate(source, []edit{{"os/proc.go", "func Gone(", "@"}, {"os/proc.go", "func ", "@"}})
	for _, want := range []string{`os/proc.go has "func Gone(" 0 times`, `os/proc.go has "func " `, "edits.go"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestToolchains(t *testing.T) {
	for want, tools := range map[string]toolchain{
		"":                  {"/go", "go1.27.99", "linux", "amd64"},
		"edits.go":          {"/go", "go1.99.0", "linux", "amd64"},
		"needs linux/amd64": {"/go", "go1.26.0", "darwin", "arm64"},
	} {
		if err := tools.check(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", tools, err, want)
		}
	}
}
