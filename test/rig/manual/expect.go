package manual

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Expect fails the test unless the output has the lines that the manual shows, in their order. There,
// "…" stands for any text, and the widths of columns do not matter.
func Expect(t testing.TB, output, shown string) {
	t.Helper()
	lines := strings.Split(output, "\n")
	for want := range strings.Lines(shown) {
		literal := regexp.QuoteMeta(strings.Join(strings.Fields(want), " "))
		pattern := regexp.MustCompile("^" + ellipsis.ReplaceAllString(literal, ".*") + "$")
		i := slices.IndexFunc(lines, func(line string) bool { return pattern.MatchString(strings.Join(strings.Fields(line), " ")) })
		if i < 0 {
			t.Errorf("the manual shows the line %q, but the output is:\n%s", strings.TrimSpace(want), output)
			return
		}
		lines = lines[i+1:]
	}
}

var ellipsis = regexp.MustCompile(` ?… ?`)
