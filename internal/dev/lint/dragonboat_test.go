package lint

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

const workaroundsPage = "docs/contributing/dragonboat.md"

var (
	// ofPackage captures a package and its tests in a row of that page: "`cluster` TestOne, TestTwo".
	ofPackage = regexp.MustCompile("`([a-z0-9/]+)` (Test[^`;|]*)")
	tests     = regexp.MustCompile(`(?m)^func (Test[A-Z]\w+)\(`)
)

var (
	// linked matches a go:linkname directive, and the name of its target.
	linked = regexp.MustCompile(`(?m)^\s*//go:linkname \w+ \S+\.(\w+)$`)
	// assumption matches the tests of Dragonboat's own behavior.
	assumption = regexp.MustCompile(`^TestDragonboat[A-Z]`)
)

// Each workaround names tests that exist, and each test of an assumption belongs to a workaround.
func TestWorkaroundsHaveTests(t *testing.T) {
	r := checkout(t)
	named := make(map[string]bool) // by "package test"
	for _, s := range r.source {
		if s.test {
			for _, m := range tests.FindAllStringSubmatch(mustRead(t, r, s.path), -1) {
				named[s.dir+" "+m[1]] = false
			}
		}
	}
	rows := 0
	for line := range strings.Lines(mustRead(t, r, workaroundsPage)) {
		if !strings.HasPrefix(line, "| ") || strings.HasPrefix(line, "| Workaround ") {
			continue
		}
		rows++
		lists := ofPackage.FindAllStringSubmatch(line, -1)
		if len(lists) == 0 {
			t.Errorf("%s: this row names no test: %s", workaroundsPage, line)
		}
		for _, m := range lists {
			for test := range strings.SplitSeq(m[2], ",") {
				key := m[1] + " " + strings.TrimSpace(test)
				if _, exists := named[key]; !exists {
					t.Errorf("%s: there is no test %s", workaroundsPage, key)
				}
				named[key] = true
			}
		}
	}
	if rows == 0 {
		t.Errorf("%s has no table of workarounds", workaroundsPage)
	}
	for key, listed := range named {
		if _, test, _ := strings.Cut(key, " "); !listed && assumption.MatchString(test) {
			t.Errorf("%s does not name %s", workaroundsPage, key)
		}
	}
}

// The compiler does not check go:linkname, so each one needs a listed test.
func TestLinknamesAreListed(t *testing.T) {
	r := checkout(t)
	page, found := mustRead(t, r, workaroundsPage), 0
	for _, s := range r.source {
		for _, m := range linked.FindAllStringSubmatch(mustRead(t, r, s.path), -1) {
			if found++; !strings.Contains(page, "`"+m[1]+"`") {
				t.Errorf("%s does not list the go:linkname of %s in %s", workaroundsPage, m[1], path.Base(s.path))
			}
		}
	}
	if found == 0 && strings.Contains(page, "go:linkname") {
		t.Errorf("%s lists a go:linkname, but the code has none", workaroundsPage)
	}
}
