package lint

import (
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// storedTextsFile lists every string that apply can put into a result or a record. Results are
// stored for deduplication, so nodes that word a rejection differently diverge.
const storedTextsFile = "statemachine/testdata/stored_texts.txt"

// The file's first lines are released and never change. A release raises both constants.
const (
	releasedTextLines  = 323
	releasedTextDigest = "6b14f09e711dd3e9a19beecc55c5846dad6aaf86206184b957bd526c6607b811"
)

// The strings in the source of apply are exactly those of the golden file.
func TestStoredTexts(t *testing.T) {
	r, g := checkout(t), buildGraph(t)
	found := map[string]string{} // positions by quoted text
	for _, p := range slices.Concat(g.below("recipes"), g.below("statemachine")) {
		if within(p.ImportPath, own("recipes/model", "statemachine/entry")) || !slices.Contains(p.Imports, module+"/proto/gen/conclave/log/v1") {
			continue // the test model, the entry codec, and packages that cannot construct a result
		}
		files, info := g.check(r, p)
		for _, s := range files {
			collectTexts(t, r, s, info, found)
		}
	}
	golden, err := r.read(storedTextsFile)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(golden), "\n")
	released := strings.Join(lines[:min(releasedTextLines, len(lines))], "\n") + "\n"
	if digest := fmt.Sprintf("%x", sha256.Sum256([]byte(released))); digest != releasedTextDigest {
		t.Errorf("%s is append-only, but its first %d lines have changed (digest %s)", storedTextsFile, releasedTextLines, digest)
	}
	for _, line := range lines {
		if line != "" && !strings.HasPrefix(line, "#") && found[line] == "" {
			t.Errorf("the text %s is gone from the source, but old log entries must replay with it; reword errors in rpc/apierror", line)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(found)) {
		if !slices.Contains(lines, text) {
			t.Errorf("%s: new text; if no command of a released format can store it, append it to %s:\n%s", found[text], storedTextsFile, text)
		}
	}
}

// collectTexts adds the constant strings of a file, except those of diagnostics. To keep that
// complete, it reports Go errors that are converted to text elsewhere.
func collectTexts(t *testing.T, r *repo, s *source, info *types.Info, found map[string]string) {
	isError := func(e ast.Expr) bool { return info.TypeOf(e) == types.Universe.Lookup("error").Type() }
	ast.Inspect(s.ast, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			return n.Name.Name != "Error"
		case *ast.SelectorExpr:
			if isError(n.X) {
				t.Errorf("%s: the text of a Go error may get stored", r.at(n))
			}
		case *ast.CallExpr:
			if isDiagnostic(n, info) {
				return false
			}
			if f, ok := info.TypeOf(n.Fun).(*types.Signature); ok && strings.Contains(f.String(), "...any") && slices.ContainsFunc(n.Args, isError) {
				t.Errorf("%s: the text of a Go error may get stored", r.at(n))
			}
		}
		e, _ := n.(ast.Expr)
		value := info.Types[e].Value
		if value == nil || value.Kind() != constant.String {
			return true
		}
		found[strconv.Quote(constant.StringVal(value))] = r.at(n)
		return false
	})
}

// isDiagnostic reports whether a call panics, logs or creates a Go error.
func isDiagnostic(call *ast.CallExpr, info *types.Info) bool {
	if slices.Contains([]string{"panic", "fmt.Errorf", "errors.New"}, types.ExprString(call.Fun)) {
		return true
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	return ok && strings.Contains(fmt.Sprint(info.TypeOf(method.X)), "github.com/rs/zerolog.")
}
