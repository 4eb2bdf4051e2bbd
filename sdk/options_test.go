package conclave_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"
	"testing"
)

// The comment of each type of options lists them: there is no other place to look for what a call
// can do. An option of several calls, such as WithWait, is in the lists of all of them, unless they
// name its type, as in "any SessionOption".
func TestOptionsAreListed(t *testing.T) {
	entries, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	comments, parts := map[string]string{}, map[string][]string{}
	options := map[string][]string{} // by the type that they return
	for _, entry := range entries {
		name := entry.Name()
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			switch decl := decl.(type) {
			case *ast.FuncDecl:
				if results := decl.Type.Results; decl.Recv == nil && decl.Name.IsExported() && results != nil {
					if returned, ok := results.List[0].Type.(*ast.Ident); ok && strings.HasSuffix(returned.Name, "Option") {
						options[returned.Name] = append(options[returned.Name], decl.Name.Name)
					}
				}
			case *ast.GenDecl:
				for _, spec := range decl.Specs {
					typ, ok := spec.(*ast.TypeSpec)
					if !ok || !strings.HasSuffix(typ.Name.Name, "Option") || !typ.Name.IsExported() {
						continue
					}
					comments[typ.Name.Name] = decl.Doc.Text()
					for _, method := range typ.Type.(*ast.InterfaceType).Methods.List {
						if part, ok := method.Type.(*ast.Ident); ok && part.IsExported() {
							parts[typ.Name.Name] = append(parts[typ.Name.Name], part.Name)
						}
					}
				}
			}
		}
	}
	var check func(typ, option string)
	check = func(typ, option string) {
		for _, part := range parts[typ] {
			if !strings.Contains(comments[part], "any "+typ) {
				check(part, option)
			}
		}
		if len(parts[typ]) == 0 && !strings.Contains(comments[typ], option) {
			t.Errorf("the comment of %s does not name %s", typ, option)
		}
	}
	for typ, names := range options {
		for _, name := range names {
			check(typ, name)
		}
	}
	if len(options) < 10 {
		t.Errorf("found only %d types", len(options))
	}
}
