package cli

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	conclave "github.com/conclavehq/conclave/sdk"
)

// The exit codes in docs/errors.md are those of Explain. Their source is sdk/servertest/testdata/errors.tmpl.
func TestDocumentedExitCodes(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/errors.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| `(\\w+)` \\|[^|]+\\|[^|]+\\| (\\d+) \\|").FindAllStringSubmatch(string(page), -1)
	if want := strings.Count(string(page), "\n| `"); len(rows) != want || want == 0 {
		t.Fatalf("recognized %d of %d rows", len(rows), want)
	}
	for _, row := range rows {
		_, code := new(App).Explain(t.Context(), &conclave.Error{Reason: conclave.Reason(row[1])})
		if strconv.Itoa(code) != row[2] {
			t.Errorf("%s exits with %d, but the page says %s", row[1], code, row[2])
		}
	}
}
