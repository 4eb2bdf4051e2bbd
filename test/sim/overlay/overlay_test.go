package overlay

import (
	"strings"
	"testing"
)

func TestEditsApply(t *testing.T) {
	source, err := standardLibrary(t.Context())
	if err != nil {
		t.Fatal(err)
	}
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
		"":                     {"/go", release + ".99", "/mod", "linux", "amd64"},
		"edits.go":             {"/go", "go1.99.0", "/mod", "linux", "amd64"},
		"needs linux/amd64":    {"/go", release + ".0", "/mod", "darwin", "arm64"},
		"install that version": {"/mod/toolchain", release + ".0", "/mod", "linux", "amd64"},
	} {
		if err := tools.check(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", tools, err, want)
		}
	}
}
