package manual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// upgradeSteps returns the section "Upgrading" of a changelog's newest version, on one line.
func upgradeSteps(changelog string) string {
	_, newest, _ := strings.Cut(changelog, "\n## ")
	newest, _, _ = strings.Cut(newest, "\n## ")
	_, steps, _ := strings.Cut(newest, "\n### Upgrading\n")
	steps, _, _ = strings.Cut(steps, "\n### ")
	return strings.Join(strings.Fields(steps), " ")
}

// Promise U1.
func TestExceptionsHaveUpgradeSteps(t *testing.T) {
	const sample = "# Changelog\n## 2\n### Upgrading\n- Do\n  this.\n### Fixed\n- A bug.\n## 1\n### Upgrading\n- Do that.\n"
	if got := upgradeSteps(sample); got != "- Do this." {
		t.Fatalf("the sample has the steps %q", got)
	}
	steps := upgradeSteps(string(testkit.Value(os.ReadFile(filepath.Join(Root(t), "CHANGELOG.md")))(t)))
	for example, step := range exceptions {
		if step == "" || !strings.Contains(steps, step) {
			t.Errorf("%s is an exception, but the changelog has no step %q under Upgrading", example, step)
		}
	}
}
