package core

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// ScanVisible visits the records in a range of keys whose first column is a visible name, until
// visit returns false. It goes from one range of names to the next, and reads at most one record
// between them.
func ScanVisible(r Reader, visible *queryv1.Visible, from, to []byte, visit func(key, value []byte) bool) {
	if visible == nil {
		r.Scan(from, to, visit)
		return
	}
	table := from[:keys.HeaderLen]
	for _, in := range visible.GetNames() {
		start := slices.Concat(table, in.GetKey())
		if bytes.Compare(start, from) < 0 {
			start = from
		}
		if bytes.Compare(start, to) >= 0 {
			return
		}
		full := false
		r.Scan(start, to, func(key, value []byte) bool {
			name, _, err := keys.ReadName(key[keys.HeaderLen:])
			if err != nil {
				panic(fmt.Sprintf("recipes: key %x is not that of a name: %v", key, err))
			}
			if !contains(in, []byte(name)) {
				return name < string(in.GetKey()) // the end of a name sorts like a zero byte in one
			}
			full = !visit(key, value)
			return !full
		})
		if full {
			return
		}
	}
}

// IsVisible reports whether a name is visible.
func IsVisible(visible *queryv1.Visible, name string) bool {
	return visible == nil || slices.ContainsFunc(visible.GetNames(), func(in *logv1.KeyRange) bool { return contains(in, []byte(name)) })
}

// ScanNames visits the records of a table keyed by name whose names start with prefix
// and, unless after is empty, come after it.
func ScanNames(r Reader, table keys.Table, prefix, after string, visit func(name string, key, value []byte) bool) {
	ListNames(r, table, prefix, after, nil, visit)
}

// ListNames is ScanNames for the visible names only.
func ListNames(r Reader, table keys.Table, prefix, after string, visible *queryv1.Visible, visit func(name string, key, value []byte) bool) {
	header := keys.Prefix(r.Namespace(), table)
	start := append(keys.Prefix(r.Namespace(), table), prefix...)
	end := keys.After(start)
	if after != "" && after >= prefix {
		start = keys.After(keys.Name(keys.Prefix(r.Namespace(), table), after))
	}
	ScanVisible(r, visible, start, end, func(key, value []byte) bool {
		name, _, err := keys.ReadName(key[len(header):])
		if err != nil || !strings.HasPrefix(name, prefix) {
			panic(fmt.Sprintf("recipes: key %x is not that of a name: %v", key, err))
		}
		return visit(name, key, value)
	})
}

// InRange reports whether a key is in [from, end): it is from if end is empty, and
// there is no upper bound if end is one zero byte.
func InRange(key, from, end []byte) bool {
	switch {
	case len(end) == 0:
		return bytes.Equal(key, from)
	case len(end) == 1 && end[0] == 0:
		return bytes.Compare(key, from) >= 0
	default:
		return bytes.Compare(key, from) >= 0 && bytes.Compare(key, end) < 0
	}
}

func contains(in *logv1.KeyRange, key []byte) bool {
	return InRange(key, in.GetKey(), in.GetRangeEnd())
}
