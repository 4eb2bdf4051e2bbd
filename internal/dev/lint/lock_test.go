package lint

import (
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Each file of the lock uses only those that recipes/mutex.go lists below it.
func TestLockFilesAreLayered(t *testing.T) {
	r := checkout(t)
	text, err := r.read("recipes/mutex.go")
	if err != nil {
		t.Fatal(err)
	}
	var order []string
	for _, m := range regexp.MustCompile(`(?m)^//\t(mutex\w*\.go) `).FindAllSubmatch(text, -1) {
		order = append(order, string(m[1]))
	}
	levels, declaredAt := make(map[*ast.File]int), make(map[string]int)
	for _, s := range r.product() {
		if !strings.HasPrefix(s.path, "recipes/mutex") {
			continue
		}
		level := slices.Index(order, path.Base(s.path))
		if level < 0 {
			t.Fatalf("add %s to the list in recipes/mutex.go", s.path)
		}
		levels[s.ast] = level
		for _, name := range declaredNames(s.ast) {
			declaredAt[name] = level
		}
	}
	for file, level := range levels {
		var visit func(ast.Node) bool
		visit = func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.SelectorExpr: // its name is a field, a method or another package's
				ast.Inspect(node.X, visit)
				return false
			case *ast.Ident:
				if at, ok := declaredAt[node.Name]; ok && at < level {
					t.Errorf("%s: %s is in %s, which is above this file", r.at(node), node.Name, order[at])
				}
			}
			return true
		}
		ast.Inspect(file, visit)
	}
}

// declaredNames returns the names that a file adds to its package's scope.
func declaredNames(file *ast.File) (names []string) {
	for _, decl := range file.Decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			if decl.Recv == nil {
				names = append(names, decl.Name.Name)
			}
		case *ast.GenDecl:
			for _, spec := range decl.Specs {
				switch spec := spec.(type) {
				case *ast.TypeSpec:
					names = append(names, spec.Name.Name)
				case *ast.ValueSpec:
					for _, name := range spec.Names {
						names = append(names, name.Name)
					}
				}
			}
		}
	}
	return names
}
