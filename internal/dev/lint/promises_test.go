package lint

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	promise = regexp.MustCompile(`(?m)^- \*\*([A-Z]\d+)\*\* `)
	// citation is what stands between the word and the next full stop, colon or
	// line: "Promises D1, D4 and R2", "Promise D3, guarantees K3 and K4".
	citation = regexp.MustCompile(`(?i)\b(?:promise|guarantee)s? [^.:\n]*`)
	number   = regexp.MustCompile(`\b[A-Z]\d+\b`)
)

// TestPromisesAreTested: a promise that no test cites is a wish.
func TestPromisesAreTested(t *testing.T) {
	r := checkout(t)
	cited := make(map[string]bool)
	for _, name := range r.files {
		if !strings.HasSuffix(name, "_test.go") && !strings.Contains(name, "/testdata/") || path.Dir(name) == "internal/dev/lint" {
			continue
		}
		for _, sentence := range citation.FindAllString(mustRead(t, r, name), -1) {
			for _, n := range number.FindAllString(sentence, -1) {
				cited[n] = true
			}
		}
	}
	const page = "docs/promises.md"
	given := make(map[string]bool)
	for _, m := range promise.FindAllStringSubmatch(mustRead(t, r, page), -1) {
		if given[m[1]] {
			t.Errorf("%s defines %s twice", page, m[1])
		}
		given[m[1]] = true
		if !cited[m[1]] {
			t.Errorf("%s: no test cites %s; write the test, or name it where one holds it (`// Promise %s`)", page, m[1], m[1])
		}
	}
	for other, text := range userPages(t) {
		if m := promise.FindStringSubmatch(text); m != nil && other != page {
			t.Errorf("%s defines %s; move it to %s", other, m[1], page)
		}
	}
	for n := range cited {
		if !given[n] {
			t.Errorf("a test cites %s, which no page promises", n)
		}
	}
}
