package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/conclavehq/conclave/internal/text/lazy"
)

// scalar is a value of a file.
type scalar struct {
	// text is the value as written.
	text string
	// typed is YAML's reading of it, in which 010 is the number 8.
	typed any
}

var errSecondDocument = errors.New("has a second YAML document: remove the line ---, or the settings after it")

// parseYAML returns the values of a file by their whole path.
func parseYAML(raw []byte) (map[string]scalar, error) {
	var settings map[string]scalar
	for documents := yaml.NewDecoder(bytes.NewReader(raw)); ; {
		var document yaml.Node
		if err := documents.Decode(&document); errors.Is(err, io.EOF) {
			return settings, nil
		} else if err != nil {
			return nil, err
		}
		var content map[string]any // rejects other types, duplicate keys and runaway aliases
		err := document.Decode(&content)
		switch {
		case err == nil && len(content) == 0:
			continue
		case settings != nil:
			return nil, errSecondDocument
		case err != nil:
			return nil, err
		}
		if settings, err = flatten("", document.Content[0]); err != nil {
			return nil, err
		}
	}
}

// flatten returns the values below a key with their whole path. A list becomes its parts with commas.
func flatten(path string, node *yaml.Node) (map[string]scalar, error) {
	out := map[string]scalar{}
	switch node = resolved(node); node.Kind {
	case yaml.MappingNode:
		var entries map[string]yaml.Node
		if err := node.Decode(&entries); err != nil {
			return nil, err
		}
		for key, entry := range entries {
			below, err := flatten(strings.TrimPrefix(path+"."+key, "."), &entry)
			if err != nil {
				return nil, err
			}
			maps.Copy(out, below)
		}
	case yaml.SequenceNode:
		var parts []string
		for _, part := range node.Content {
			if part = resolved(part); part.Kind != yaml.ScalarNode {
				return nil, fmt.Errorf("line %d: an item of %s must be a single value, as in [a, b]", part.Line, path)
			}
			parts = append(parts, part.Value)
		}
		list := strings.Join(parts, ",")
		out[path] = scalar{list, list}
	default:
		value := scalar{text: node.Value}
		if err := node.Decode(&value.typed); err != nil {
			return nil, err
		}
		out[path] = value
	}
	return out, nil
}

func resolved(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode {
		return node.Alias
	}
	return node
}

// quantities are the flags with text that may also be a number, such as 10_000.
var quantities = []string{"auto-compaction-retention", "min-free-space", "memory-limit"}

var leadingZeros = lazy.Regexp(`^0+([0-9]+)$`)

// valueFor returns what a scalar means for a flag.
func (s scalar) valueFor(f *pflag.Flag, asEtcd bool) any {
	switch f.Value.Type() {
	case "string":
		if !slices.Contains(quantities, f.Name) {
			return s.text
		}
	case "duration":
		// etcd's files have nanoseconds. A small number lacks its unit, and fails as text.
		if n, err := strconv.ParseFloat(fmt.Sprint(s.typed), 64); err == nil && !asEtcd && n != 0 && n < float64(time.Millisecond) {
			return s.text
		}
	default:
		if leadingZeros().MatchString(s.text) {
			return leadingZeros().ReplaceAllString(s.text, "$1")
		}
	}
	return s.typed
}

// formerly returns how versions up to 0.3.0 read a scalar for a flag.
func (s scalar) formerly(f *pflag.Flag) any {
	if on, ok := s.typed.(bool); ok && f.Value.Type() == "string" && !slices.Contains(quantities, f.Name) {
		return map[bool]string{true: "1", false: "0"}[on]
	}
	return s.typed
}
