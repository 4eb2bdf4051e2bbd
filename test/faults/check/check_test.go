package check

import (
	"path/filepath"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/faults/history"
)

// recorded reads a correct history from testdata, where the script "record" writes them. Those named all-*
// have every workload.
func recorded(t *testing.T, name string) []history.Record {
	t.Helper()
	return testkit.Value(history.Read(filepath.Join("testdata", name+".history")))(t)
}

func failures(r Report) []string {
	var all []string
	for _, result := range r.Results {
		for _, v := range result.Violations {
			all = append(all, result.Checker+": "+v.What)
		}
		for _, v := range result.Undecided {
			all = append(all, result.Checker+", undecided: "+v.What)
		}
	}
	return all
}

// No checker finds a violation in a correct history, or leaves it undecided.
func TestSound(t *testing.T) {
	files := testkit.Value(filepath.Glob("testdata/*.history"))(t)
	if len(files) == 0 {
		t.Fatal("testdata has no history")
	}
	for _, file := range files {
		if report := Run(testkit.Value(history.Read(file))(t), Options{}); !report.OK() {
			all := failures(report)
			t.Errorf("%s: %d findings, such as\n%q", file, len(all), all[:min(len(all), 5)])
		}
	}
}
