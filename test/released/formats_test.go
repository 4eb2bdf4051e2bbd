package released

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/conclavehq/conclave/statemachine/entry"
	"github.com/conclavehq/conclave/test/rig/launch"
)

var sinceMark = regexp.MustCompile(`(\w+ = \d+) \[[^\]]*since = (\d+)`)

// markedUpTo returns the fields of a checkout's commands that belong to a format or an older one.
func markedUpTo(t *testing.T, root string, format int) (marked []string) {
	files, err := filepath.Glob(filepath.Join(root, "proto/conclave/log/v1/*.proto"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%s has the protos %v: %v", root, files, err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, mark := range sinceMark.FindAllStringSubmatch(string(text), -1) {
			if since, _ := strconv.Atoi(mark[2]); since <= format { // the pattern admits only digits
				marked = append(marked, filepath.Base(file)+": "+mark[1]+" since "+mark[2])
			}
		}
	}
	return marked
}

// Promise S4: a released format gets no new commands or fields, because the release would stop at them.
func TestReleasedFormatsAreClosed(t *testing.T) {
	last, format := launch.LastRelease(), entry.MinFormat // TestFinalize compares it with the release's binary
	if entry.Format <= format {
		t.Fatalf("release %s has format %d, and the tree has %d", last, format, entry.Format)
	}
	released := markedUpTo(t, launch.Source(t, last), format)
	for _, field := range markedUpTo(t, "../..", format) {
		if !slices.Contains(released, field) {
			t.Errorf("release %s lacks %s; mark it with format %d", last, field, entry.Format)
		}
	}
}
