package catalog

import (
	"strconv"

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

// HasNamespace reports whether this node knows a namespace, in any state.
func (c *Catalog) HasNamespace(id uint32) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, ns := range c.mu.namespaces {
		if ns.GetId() == id {
			return true
		}
	}
	return false
}
