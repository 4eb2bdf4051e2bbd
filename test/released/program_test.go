package released

import (
	"bytes"
	"fmt"
	"go/format"
	"go/token"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
)

// write returns a program that uses every exported name of some packages, with the type
// that it has there.
func write(types *release, packages []string) ([]byte, error) {
	p := &program{imports: map[string]string{}}
	for _, name := range packages {
		pkg, err := types.Import(path.Join(module, name))
		if err != nil {
			return nil, err
		}
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) {
				p.use(pkg.Scope().Lookup(name))
			}
		}
	}
	return p.source()
}

// program is a source file that grows.
type program struct {
	imports map[string]string // names by path
	body    bytes.Buffer
}

// use adds an exported object of a package.
func (p *program) use(object types.Object) {
	name := p.qualify(object.Pkg()) + "." + object.Name()
	switch object := object.(type) {
	case *types.Const:
		p.constant(name, object)
	case *types.TypeName:
		p.declared(object)
	default: // a function or a variable
		p.value(name, instance(object.Type()))
	}
}

// value states that an expression can be assigned to a type. A type that cannot be
// spelled outside of its package is not stated.
func (p *program) value(expression string, t types.Type) {
	if !spelled(t) {
		fmt.Fprintf(&p.body, "var _ = %s\n", expression)
		return
	}
	fmt.Fprintf(&p.body, "var _ %s = %s\n", types.TypeString(t, p.qualify), expression)
}

// constant states the value as well: a map must not have a constant key twice.
func (p *program) constant(name string, c *types.Const) {
	p.value(name, types.Default(c.Type()))
	relation := "=="
	if c.Pkg().Name() == "entry" && c.Name() == "Format" {
		relation = ">=" // the newest command format increases by definition
	}
	fmt.Fprintf(&p.body, "var _ = map[bool]int{false: 0, %s %s %s: 1}\n", name, relation, c.Val().ExactString())
}

// declared adds a type with its fields and methods, those of what it embeds included.
func (p *program) declared(object *types.TypeName) {
	t := instance(object.Type())
	name := types.TypeString(t, p.qualify)
	fmt.Fprintf(&p.body, "var _ %s\n", name)
	if structure, ok := t.Underlying().(*types.Struct); ok {
		p.fields(name, structure)
	}
	receiver := name
	if !types.IsInterface(t) {
		t, receiver = types.NewPointer(t), "(*"+name+")"
	} else if spelled(t.Underlying()) { // others may implement it
		// It is written by its methods, because an embedded interface may be internal.
		methods := types.NewInterfaceType(slices.Collect(t.Underlying().(*types.Interface).Methods()), nil)
		fmt.Fprintf(&p.body, "var _ %s = %s(nil)\n", name, types.TypeString(methods, p.qualify))
	}
	for method := range types.NewMethodSet(t).Methods() {
		if !method.Obj().Exported() {
			continue
		}
		signature := method.Type().(*types.Signature)
		parameters := []*types.Var{types.NewParam(token.NoPos, nil, "", t)}
		for parameter := range signature.Params().Variables() { // all have names, or none
			parameters = append(parameters, types.NewParam(token.NoPos, nil, "", parameter.Type()))
		}
		p.value(receiver+"."+method.Obj().Name(),
			types.NewSignatureType(nil, nil, nil, types.NewTuple(parameters...), signature.Results(), signature.Variadic()))
	}
}

// instance instantiates a generic type or function with strings, or else with the first exported type
// of its package that satisfies the constraints, or with the constraint itself. It returns other types as they are.
func instance(t types.Type) types.Type {
	generic, ok := t.(interface{ TypeParams() *types.TypeParamList })
	if !ok || generic.TypeParams().Len() == 0 {
		return t
	}
	candidates := []types.Type{types.Typ[types.String]}
	if named, ok := t.(*types.Named); ok {
		scope := named.Obj().Pkg().Scope()
		for _, name := range scope.Names() {
			if other, ok := scope.Lookup(name).(*types.TypeName); ok && other.Exported() && other != named.Obj() {
				candidates = append(candidates, other.Type(), types.NewPointer(other.Type()))
			}
		}
	}
	if methods, ok := generic.TypeParams().At(0).Constraint().Underlying().(*types.Interface); ok && methods.IsMethodSet() {
		candidates = append(candidates, methods)
	}
	for _, candidate := range candidates {
		arguments := slices.Repeat([]types.Type{candidate}, generic.TypeParams().Len())
		if made, err := types.Instantiate(nil, t, arguments, true); err == nil {
			return made
		}
	}
	return t
}

func (p *program) fields(name string, structure *types.Struct) {
	for field := range structure.Fields() {
		if embedded, ok := field.Type().Underlying().(*types.Struct); ok && field.Embedded() && !field.Exported() {
			p.fields(name, embedded)
		} else if field.Exported() {
			p.value(fmt.Sprintf("new(%s).%s", name, field.Name()), field.Type())
		}
	}
}

// qualify imports a package and returns its name in the program.
func (p *program) qualify(pkg *types.Package) string {
	if _, ok := p.imports[pkg.Path()]; !ok {
		p.imports[pkg.Path()] = fmt.Sprintf("%s%d", pkg.Name(), len(p.imports))
	}
	return p.imports[pkg.Path()]
}

func (p *program) source() ([]byte, error) {
	var out bytes.Buffer
	out.WriteString("package program\n\nimport (\n")
	for _, path := range slices.Sorted(maps.Keys(p.imports)) {
		fmt.Fprintf(&out, "%s %q\n", p.imports[path], path)
	}
	out.WriteString(")\n\n")
	out.Write(p.body.Bytes())
	return format.Source(out.Bytes())
}

// nameable reports whether a program outside the module can refer to a type by its name.
func nameable(name *types.TypeName) bool {
	return name.Pkg() == nil || name.Exported() && !strings.Contains(name.Pkg().Path()+"/", "/internal/")
}

// spelled reports whether other packages can write a type down.
func spelled(t types.Type) bool {
	switch t := t.(type) {
	case *types.Named:
		for argument := range t.TypeArgs().Types() {
			if !spelled(argument) {
				return false
			}
		}
		return nameable(t.Obj())
	case *types.Alias:
		return nameable(t.Obj())
	case *types.Pointer:
		return spelled(t.Elem())
	case *types.Slice:
		return spelled(t.Elem())
	case *types.Array:
		return spelled(t.Elem())
	case *types.Chan:
		return spelled(t.Elem())
	case *types.Map:
		return spelled(t.Key()) && spelled(t.Elem())
	case *types.Signature:
		return spelled(t.Params()) && spelled(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			if !spelled(v.Type()) {
				return false
			}
		}
	case *types.Interface:
		for method := range t.Methods() {
			if !method.Exported() || !spelled(method.Type()) {
				return false
			}
		}
	case *types.Struct:
		for field := range t.Fields() {
			if !field.Exported() || !spelled(field.Type()) {
				return false
			}
		}
	}
	return true
}
