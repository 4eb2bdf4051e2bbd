package released

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/conclavehq/conclave/test/rig/launch"
)

const module = "github.com/conclavehq/conclave"

// release knows the types of a checkout's packages. It reads declarations only: compiling
// a release takes a minute.
type release struct {
	dir      string
	fset     *token.FileSet
	packages map[string]*types.Package
	// others imports what is not part of the module, as the tree has it.
	others types.Importer
}

// read prepares to read the checkout in dir. tree is a directory with the module that is
// tested, and packages what to look for in it.
func read(dir, tree string, packages []string) (*release, error) {
	args := []string{"list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}"}
	for _, name := range packages {
		args = append(args, "./"+name)
	}
	list := launch.Go(tree, args...)
	out, err := list.Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return nil, fmt.Errorf("%s: %w\n%s", list, err, exit.Stderr)
	}
	compiled := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		compiled[path] = file
	}
	r := &release{dir: dir, fset: token.NewFileSet(), packages: map[string]*types.Package{}}
	r.others = importer.ForCompiler(r.fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) })
	return r, err
}

// Import implements types.Importer. What is wrong within a package shows where the
// program uses it.
func (r *release) Import(path string) (*types.Package, error) {
	name, own := strings.CutPrefix(path, module+"/")
	if !own {
		return r.others.Import(path)
	}
	if known := r.packages[path]; known != nil {
		return known, nil
	}
	dir := filepath.Join(r.dir, filepath.FromSlash(name))
	found, err := build.ImportDir(dir, 0)
	if err != nil {
		return nil, err
	}
	var files []*ast.File
	for _, name := range found.GoFiles {
		file, err := parser.ParseFile(r.fset, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	config := types.Config{Importer: r, IgnoreFuncBodies: true, Error: func(error) {}}
	r.packages[path], _ = config.Check(path, r.fset, files, nil)
	return r.packages[path], nil
}
