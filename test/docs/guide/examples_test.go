package guide

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// pages are the patterns of the pages whose Go blocks are checked.
var pages = []string{"README.md", "docs/go-sdk.md", "docs/testing-applications.md", "docs/recipes/*.md"}

// prelude declares the names that an example may use without declaring them.
const prelude = `package example

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"net/http"
	"testing"
	"time"

	"go.opentelemetry.io/otel/propagation"

	"github.com/conclavehq/conclave/conclavetest"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/sqlfence"
)

var (
	ctx context.Context
	c   *conclave.Client
	s   *conclave.Session
	db  *sql.DB
)

// work stands for the application's own code.
func work(context.Context, ...any) error { return nil }
`

// source turns a block into a Go file. A block is a whole file, functions, or statements.
func source(page string, b block) (file string, whole bool) {
	text := fmt.Sprintf("//line %s:%d\n%s", page, b.line, b.text)
	switch {
	case strings.HasPrefix(b.text, "package "):
		return text, true
	case strings.HasPrefix(b.text, "func "):
		return prelude + text, false
	}
	return prelude + "func _() error {\n" + text + "return nil\n}\n", false
}

// compiled returns an importer that reads the export data of the SDK, conclavetest and their
// dependencies from the build cache.
func compiled(t *testing.T, fset *token.FileSet) types.Importer {
	list := launch.Go(manual.Root(t), "list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}", "./sdk", "./sdk/sqlfence", "./conclavetest",
		"go.opentelemetry.io/otel/propagation")
	out, err := list.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	exports := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	return importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
}

func TestGoExamplesCompile(t *testing.T) {
	testtier.Slow(t)
	manual.EachVersion(t, compileGoExamples)
}

func compileGoExamples(t *testing.T, v manual.Version) {
	fset := token.NewFileSet()
	imports := compiled(t, fset)
	check := func(page string, b block) {
		text, whole := source(page, b)
		file, err := parser.ParseFile(fset, "prelude.go", text, 0)
		if err != nil {
			t.Error(err)
			return
		}
		config := types.Config{Importer: imports, Error: func(err error) {
			// A fragment need not use all of its results, or all imports of the prelude.
			if whole || !strings.Contains(err.Error(), "and not used") {
				t.Error(err)
			}
		}}
		_, _ = config.Check("example", fset, []*ast.File{file}, nil) // config.Error reports every error
	}
	for _, pattern := range pages {
		matches, err := filepath.Glob(filepath.Join(v.Root, pattern))
		if err != nil {
			t.Fatal(err)
		}
		checked := 0
		for _, page := range matches {
			for _, b := range readBlocks(t, page) {
				if b.language == "go" && !v.Excepts(fmt.Sprint(strings.TrimPrefix(page, v.Root+"/"), ":", b.line)) {
					check(page, b)
					checked++
				}
			}
		}
		if checked == 0 {
			t.Errorf("%s has no Go example", pattern)
		}
	}
}
