package catalog

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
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

// Deleting returns the namespaces that are being deleted.
func (c *Catalog) Deleting() []*logv1.Namespace {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Collect(maps.Values(c.mu.deleting))
}

// RefreshNamespaces is Refresh for the namespaces alone.
func (c *Catalog) RefreshNamespaces(ctx context.Context) error {
	c.loading.Lock()
	defer c.loading.Unlock()
	return c.updateNamespaces(ctx)
}

// updateNamespaces applies the events of everything that could be read before the call. It reads the whole
// table only at first, and after events were lost. The caller holds loading.
func (c *Catalog) updateNamespaces(ctx context.Context) error {
	system := c.opts.Replicas.System()
	if c.events == nil {
		c.events = system.State().Subscribe(feed.System())
	}
	if err := system.State().WaitApplied(ctx, system.Position().Index); err != nil { // events follow their commit
		return err
	}
	batch, _, err := c.events.Poll()
	if c.complete = c.complete && err == nil; !c.complete {
		return c.loadNamespaces(ctx)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, event := range batch.Events {
		if ns := event.GetSystem().GetNamespace(); ns != nil {
			c.setNamespaceLocked(ns.CloneVT(), event.GetSystem().GetRemoved())
		}
	}
	return nil
}

func (c *Catalog) loadNamespaces(ctx context.Context) error {
	answer, err := c.opts.Replicas.System().State().Query(ctx, &queryv1.Query{Body: &queryv1.Query_ListNamespaces{ListNamespaces: &queryv1.ListNamespaces{}}})
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.namespaces, c.mu.deleting = make(map[uint32]*logv1.Namespace), make(map[uint32]*logv1.Namespace)
	c.mu.active = make(map[string]*logv1.Namespace)
	for _, ns := range answer.GetListNamespaces().GetNamespaces() {
		c.setNamespaceLocked(ns, false)
	}
	c.complete = true
	return nil
}

func (c *Catalog) setNamespaceLocked(ns *logv1.Namespace, removed bool) {
	ns.Name = strings.Clone(ns.GetName()) // that of an event points into its log entry
	delete(c.mu.deleting, ns.GetId())
	delete(c.mu.active, ns.GetName())
	delete(c.mu.active, Address(ns))
	switch c.mu.namespaces[ns.GetId()] = ns; {
	case removed:
		delete(c.mu.namespaces, ns.GetId())
	case ns.GetState() == logv1.Namespace_STATE_ACTIVE:
		c.mu.active[ns.GetName()], c.mu.active[Address(ns)] = ns, ns
	case ns.GetState() == logv1.Namespace_STATE_DELETING:
		c.mu.deleting[ns.GetId()] = ns
	}
}
