package catalog

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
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

// HistoryID identifies the revision history of a namespace; it is 0 if this node knows no such
// namespace. A restore changes the cluster ID. A cluster that is recreated with the same flags has the
// same IDs, but later creation times. Clients compare the result across nodes and releases.
func (c *Catalog) HistoryID(namespace uint32) uint64 {
	ns := c.NamespaceByID(namespace)
	if ns == nil {
		return 0
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%d/%d/%d", c.opts.Identity.ClusterID, namespace, ns.GetCreatedMs()))
	return binary.BigEndian.Uint64(sum[:]) | 1
}
