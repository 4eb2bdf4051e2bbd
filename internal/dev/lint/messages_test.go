package lint

import (
	"go/ast"
	"go/token"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var quotation = regexp.MustCompile(`"([^"]+)"`)

// TestQuotedMessagesExist checks the pages that explain messages: each phrase in double quotes must
// occur in a string literal of the product.
func TestQuotedMessagesExist(t *testing.T) {
	r := checkout(t)
	var literals strings.Builder
	for _, s := range r.product() {
		if within(s.dir, []string{"test/...", "benchmarks/...", "examples/...", "tools/..."}) {
			continue
		}
		ast.Inspect(s.ast, func(n ast.Node) bool {
			if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				text, _ := strconv.Unquote(literal.Value) // the parser accepted it
				literals.WriteString(text + "\n")
			}
			return true
		})
	}
	for _, page := range []string{"docs/troubleshooting.md", "docs/from-etcd-import.md"} {
		quoted := quotation.FindAllStringSubmatch(fence.ReplaceAllString(mustRead(t, r, page), ""), -1)
		if len(quoted) == 0 {
			t.Errorf("%s quotes no message", page)
		}
		for _, m := range quoted {
			if phrase := strings.Join(strings.Fields(m[1]), " "); !strings.Contains(literals.String(), phrase) {
				t.Errorf("%s quotes %q, which no message contains", page, phrase)
			}
		}
	}
}
