package catalog

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Address returns "name@id", which no earlier or later namespace of that name has.
func Address(ns *logv1.Namespace) string {
	return ns.GetName() + "@" + strconv.FormatUint(uint64(ns.GetId()), 10)
}

// Namespace returns the active namespace with a name or address, nil if this node knows
// none.
func (c *Catalog) Namespace(name string) *logv1.Namespace {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.mu.active[name]
}

// NamespaceByID returns a namespace in any state, nil if this node knows none.
func (c *Catalog) NamespaceByID(id uint32) *logv1.Namespace {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.mu.namespaces[id]
}

// Namespaces returns the namespaces in any state, by name.
func (c *Catalog) Namespaces() []*logv1.Namespace {
	c.mu.RLock()
	all := slices.Collect(maps.Values(c.mu.namespaces))
	c.mu.RUnlock()
	slices.SortFunc(all, func(a, b *logv1.Namespace) int { return strings.Compare(a.GetName(), b.GetName()) })
	return all
}
