package apply

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/text/units"
)

const (
	maxFileBytes = 16 << 20
	// maxValues bounds the expansion of aliases.
	maxValues = 1_000_000
)

// file is a manifest with the line of each field. It is decoded here, because the errors of yaml.Decoder
// name Go types instead of fields, and it reads an empty value as an absent one.
type file struct {
	manifest
	name   string              // of the file that is being read
	lines  map[string]position // by path, such as ".roles.worker[0].rights"
	values int
}

type position struct {
	file string
	line int
}

func (p position) String() string { return fmt.Sprintf("%s, line %d", p.file, p.line) }

// parse adds the entries of a file to those of earlier files.
func (f *file) parse(name string, in io.Reader) error {
	text, err := io.ReadAll(io.LimitReader(fileutil.Text(in), maxFileBytes+1))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if len(text) > maxFileBytes {
		return fmt.Errorf("%s has more than 16 MiB; split it by namespace", name)
	}
	var content *yaml.Node
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		switch err := documents.Decode(&document); {
		case errors.Is(err, io.EOF) && content == nil:
			return fmt.Errorf(`%s is empty; it must begin with "version: 1"`, name)
		case errors.Is(err, io.EOF):
			f.name, f.lines[""] = name, position{name, content.Line}
			return f.decode(content, reflect.ValueOf(&f.manifest).Elem(), "")
		case err != nil:
			return fmt.Errorf("%s is not valid YAML: %s; check for tabs, non-breaking spaces and unquoted symbols", name, strings.TrimPrefix(err.Error(), "yaml: "))
		case isNull(document.Content[0]):
		case content != nil:
			return fmt.Errorf("%s, line %d: a second document begins; merge it into the first", name, document.Line)
		default:
			content = document.Content[0]
		}
	}
}

// errorf returns an error about a field. A missing field gets the line of its parent.
func (f *file) errorf(path, format string, args ...any) error {
	at := path
	for !has(f.lines, at) && at != "" {
		at = at[:max(strings.LastIndexAny(at, ".["), 0)]
	}
	return fmt.Errorf("%s: %s: %s", f.lines[at], cmp.Or(strings.TrimPrefix(path, "."), "the file"), fmt.Sprintf(format, args...))
}

func isNull(n *yaml.Node) bool { return n.ShortTag() == "!!null" }

func resolve(n *yaml.Node) *yaml.Node { return cmp.Or(n.Alias, n) }

func (f *file) count(path string) error {
	if f.values++; f.values > maxValues {
		return f.errorf(path, "the file expands to more than %d values", maxValues)
	}
	return nil
}

func (f *file) decode(n *yaml.Node, to reflect.Value, path string) error {
	if err := f.count(path); err != nil {
		return err
	}
	n = resolve(n)
	switch _, own := to.Addr().Interface().(scalar); {
	case !strings.HasPrefix(n.ShortTag(), "!!"):
		return f.errorf(path, "has the tag %s, which is not supported; write the value itself, or quote it", n.Tag)
	case to.Kind() == reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		return f.decode(n, to.Elem(), path)
	case to.Kind() == reflect.Slice:
		return f.decodeList(n, to, path)
	case to.Kind() == reflect.Map:
		return f.decodeMap(n, to, path)
	case to.Kind() == reflect.Struct && !own:
		return f.decodeStruct(n, to, path)
	}
	if err := decodeScalar(n, to); err != nil {
		return f.errorf(path, "%v", err)
	}
	return nil
}

func (f *file) decodeList(n *yaml.Node, to reflect.Value, path string) error {
	if n.Kind != yaml.SequenceNode && !isNull(n) {
		return f.errorf(path, "must be a list, such as [a, b]")
	}
	for _, item := range n.Content {
		i := to.Len()
		to.Set(reflect.Append(to, reflect.Zero(to.Type().Elem())))
		at := fmt.Sprintf("%s[%d]", path, i)
		f.lines[at] = position{f.name, item.Line}
		if err := f.decode(item, to.Index(i), at); err != nil {
			return err
		}
	}
	return nil
}

func (f *file) decodeMap(n *yaml.Node, to reflect.Value, path string) error {
	if to.IsNil() {
		to.Set(reflect.MakeMap(to.Type()))
	}
	return f.eachPair(n, path, map[string]bool{}, 0, func(key, at string, value *yaml.Node) error {
		if err := new(name).parse(key); err != nil {
			return f.errorf(at, "the name %v", err)
		}
		if to.MapIndex(reflect.ValueOf(name(key))).IsValid() {
			return f.errorf(at, "is also in an earlier file; keep each namespace, role and user in one file")
		}
		entry := reflect.New(to.Type().Elem()).Elem()
		err := f.decode(value, entry, at)
		to.SetMapIndex(reflect.ValueOf(name(key)), entry)
		return err
	})
}

func (f *file) decodeStruct(n *yaml.Node, to reflect.Value, path string) error {
	var known []string
	for field := range to.Type().Fields() {
		known = append(known, strings.Split(field.Tag.Get("yaml"), ",")[0])
	}
	err := f.eachPair(n, path, map[string]bool{}, 0, func(key, at string, value *yaml.Node) error {
		i := slices.Index(known, key)
		if strings.HasPrefix(key, "x-") { // a place for anchors
			return nil
		}
		if i < 0 {
			return f.errorf(at, "unknown field; the fields here are %s", strings.Join(known, ", "))
		}
		if err := f.decode(value, to.Field(i), at); err != nil {
			return err
		}
		if err := checkRange(reflect.Indirect(to.Field(i)), to.Type().Field(i).Tag.Get("range")); err != nil {
			return f.errorf(at, "%v", err)
		}
		return nil
	})
	if entry, ok := to.Addr().Interface().(checked); ok && err == nil {
		if field, err := entry.check(); err != nil {
			return f.errorf(path+"."+field, "%v", err)
		}
	}
	return err
}

// eachPair visits the keys of a mapping, and then those that it merges with "<<" and that are not in seen.
func (f *file) eachPair(n *yaml.Node, path string, seen map[string]bool, depth int, visit func(key, path string, value *yaml.Node) error) error {
	const maxDepth = 16
	if n.Kind != yaml.MappingNode && !isNull(n) || depth > maxDepth {
		return f.errorf(path, `must be a mapping of "name: value" pairs`)
	}
	var merged []*yaml.Node
	own := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		key, value := resolve(pair[0]).Value, resolve(pair[1])
		at, err := path+"."+key, f.count(path)
		switch {
		case err != nil:
		case pair[0].ShortTag() == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		case pair[0].ShortTag() == "!!merge":
			merged = append(merged, value)
		case own[key]:
			err = f.errorf(at, "appears again in line %d", pair[0].Line)
		case !seen[key]:
			own[key], seen[key], f.lines[at] = true, true, position{f.name, pair[0].Line}
			err = visit(key, at, value)
		}
		if err != nil {
			return err
		}
	}
	for _, other := range merged {
		if err := cmp.Or(f.count(path), f.eachPair(resolve(other), path, seen, depth+1, visit)); err != nil {
			return err
		}
	}
	return nil
}

func decodeScalar(n *yaml.Node, to reflect.Value) error {
	var text string
	if n.Kind != yaml.ScalarNode || n.Decode(&text) != nil {
		return errors.New("must be a single value; put JSON or other text in quotes")
	}
	switch own, ok := to.Addr().Interface().(scalar); {
	case text == "" && to.Type() != reflect.TypeFor[payload](): // an empty prefix would grant all names
		return errors.New("is empty; set it, or remove it")
	case ok:
		return own.parse(text)
	case to.Kind() == reflect.String:
		to.SetString(text)
	case to.Kind() == reflect.Bool:
		on, ok := units.Bool(text)
		if !ok {
			return fmt.Errorf("must be true or false, not %q", text)
		}
		to.SetBool(on)
	default:
		number, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return fmt.Errorf("must be a whole number without separators, not %q", text)
		}
		to.SetInt(number)
	}
	return nil
}

func checkRange(value reflect.Value, tag string) error {
	bound := func(text string) int64 {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return n
		}
		d, _ := time.ParseDuration(text) // the tags are constants
		return int64(d)
	}
	switch least, most, _ := strings.Cut(tag, " "); {
	case tag == "" || value.IsZero():
	case value.Kind() == reflect.String:
		if int64(value.Len()) > bound(tag) {
			return fmt.Errorf("must have at most %s bytes", tag)
		}
	case value.Int() < bound(least) || value.Int() > bound(most):
		return fmt.Errorf("must be from %s to %s", least, most)
	}
	return nil
}
