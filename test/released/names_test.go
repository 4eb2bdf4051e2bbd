package released

import (
	"go/ast"
	"go/doc"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// The names that `go doc` shows for the last release's SDK keep their types and values, unless they were deprecated.
//
// Promise U1.
func TestDocumentedGoNames(t *testing.T) {
	t.Parallel()
	launch.Release(t, launch.LastRelease()) // or another test would compile the same packages at the same time
	released, current := documentedNames(t, launch.Source(t, launch.LastRelease())), documentedNames(t, manual.Root(t))
	for _, name := range []string{"sdk.Dial", "sdk.Hold.Token", "sdk.Instance.Address", "embed.Start", "conclavetest.Start", "sdk/sqlfence.Postgres"} {
		if released[name] == "" {
			t.Errorf("the check does not see %s", name)
		}
	}
	for name, want := range released {
		if got := current[name]; got != want && !manual.IsException(name) {
			t.Errorf("%s is %q, and was %q", name, got, want)
		}
	}
}

// names describes exported names, such as sdk.Client.Put, by their types.
type names map[string]string

func documentedNames(t *testing.T, checkout string) names {
	const module = "github.com/conclavehq/conclave/"
	list := launch.Go(checkout, "list", "-deps", "-export", "-f", "{{.ImportPath}} {{.DepOnly}} {{.Export}}", "./sdk/...", "./embed", "./conclavetest")
	list.Stderr = t.Output()
	exports, packages := map[string]string{}, []string(nil)
	for line := range strings.Lines(string(testkit.Value(list.Output())(t))) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 3)
		exports[fields[0]] = fields[2]
		if fields[1] == "false" && !strings.Contains(fields[0]+"/", "/internal/") {
			packages = append(packages, strings.TrimPrefix(fields[0], module))
		}
	}
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	all := names{}
	for _, path := range packages {
		scope := testkit.Value(imports.Import(module + path))(t).Scope()
		for _, name := range scope.Names() {
			all.add(path, scope.Lookup(name))
		}
		for _, name := range deprecated(t, filepath.Join(checkout, path)) {
			delete(all, path+"."+name)
		}
	}
	return all
}

// add adds an object if it is exported, and a type also with its fields and methods.
func (n names) add(parent string, object types.Object) {
	if !object.Exported() {
		return
	}
	name, t := parent+"."+object.Name(), object.Type()
	n[name] = describe(t)
	switch object := object.(type) {
	case *types.Const:
		n[name] += " = " + object.Val().ExactString()
	case *types.TypeName:
		n[name] = "struct"
		if structure, ok := t.Underlying().(*types.Struct); ok {
			n.addFields(name, structure)
		} else {
			n[name] = describe(t.Underlying())
		}
		if !types.IsInterface(t) {
			t = types.NewPointer(t)
		}
		for method := range types.NewMethodSet(t).Methods() {
			n.add(name, method.Obj())
		}
	}
}

func (n names) addFields(name string, structure *types.Struct) {
	for field := range structure.Fields() {
		n.add(name, field)
		if embedded, ok := field.Type().Underlying().(*types.Struct); ok && field.Embedded() {
			n.addFields(name, embedded)
		}
	}
}

// describe leaves out what a program cannot depend on: the names of parameters, and the form of options.
func describe(t types.Type) string {
	text := ""
	switch t := t.(type) {
	case *types.Signature:
		for _, tuple := range []*types.Tuple{t.Params(), t.Results()} {
			var parts []string
			for v := range tuple.Variables() {
				parts = append(parts, describe(v.Type()))
			}
			text += "(" + strings.Join(parts, ", ") + ")"
		}
		if t.Variadic() {
			text += " variadic"
		}
		return "func" + text
	case *types.Interface:
		for method := range t.Methods() {
			if !method.Exported() {
				return "sealed interface"
			}
			text += " " + method.Name()
		}
		return "interface" + text
	}
	text = types.TypeString(t, (*types.Package).Name)
	if _, name, _ := strings.Cut(text, "."); token.IsIdentifier(name) && !token.IsExported(name) {
		return "unexported"
	}
	return text
}

// deprecated returns the deprecated names of the package in a directory.
func deprecated(t *testing.T, dir string) (found []string) {
	fset, files := token.NewFileSet(), []*ast.File(nil)
	for _, path := range testkit.Value(filepath.Glob(filepath.Join(dir, "*.go")))(t) {
		if !strings.HasSuffix(path, "_test.go") {
			files = append(files, testkit.Value(parser.ParseFile(fset, path, nil, parser.ParseComments))(t))
		}
	}
	note := func(comment string, names ...string) {
		if strings.Contains("\n"+comment, "\nDeprecated: ") {
			found = append(found, names...)
		}
	}
	pkg := testkit.Value(doc.NewFromFiles(fset, files, dir))(t)
	values, funcs := slices.Concat(pkg.Consts, pkg.Vars), pkg.Funcs
	for _, declared := range pkg.Types {
		note(declared.Doc, declared.Name)
		values, funcs = slices.Concat(values, declared.Consts, declared.Vars), slices.Concat(funcs, declared.Funcs)
		for node := range ast.Preorder(declared.Decl) {
			if field, ok := node.(*ast.Field); ok && len(field.Names) > 0 {
				note(field.Doc.Text(), declared.Name+"."+field.Names[0].Name)
			}
		}
		for _, method := range declared.Methods {
			note(method.Doc, declared.Name+"."+method.Name)
		}
	}
	for _, value := range values {
		note(value.Doc, value.Names...)
	}
	for _, f := range funcs {
		note(f.Doc, f.Name)
	}
	return found
}
