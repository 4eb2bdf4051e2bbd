package catalog

import (
	"maps"
	"slices"
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Unnamed reports whether a node was added without a name and has not reported one yet.
func Unnamed(name string) bool { return strings.HasPrefix(name, "#") }

// GivenName returns the name of a node, empty if it was added without one and has not reported one
// yet.
func GivenName(node *logv1.Node) string {
	if Unnamed(node.GetName()) {
		return ""
	}
	return node.GetName()
}

// WithUnstarted returns the registered nodes and those unstarted founders that are not among them,
// by name.
func WithUnstarted(registered, unstarted []*logv1.Node) []*logv1.Node {
	nodes := slices.Concat(registered, unstarted)
	slices.SortStableFunc(nodes, func(a, b *logv1.Node) int { return strings.Compare(a.GetName(), b.GetName()) })
	return slices.CompactFunc(nodes, func(a, b *logv1.Node) bool { return a.GetName() == b.GetName() })
}

// Node returns a node's record, nil if there is none.
func (c *Catalog) Node(name string) *logv1.Node {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.mu.nodes[name]
}

// Removed returns the record of a removed node, nil if there is none.
func (c *Catalog) Removed(name string) *logv1.Node {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.mu.removed[name]
}

// Nodes returns all registered nodes, sorted by name.
func (c *Catalog) Nodes() []*logv1.Node {
	c.mu.RLock()
	defer c.mu.RUnlock()
	nodes := make([]*logv1.Node, 0, len(c.mu.nodes))
	for _, name := range c.namesLocked() {
		if node := c.mu.nodes[name]; node != nil {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// Knows reports whether a node is registered or awaited.
func (c *Catalog) Knows(name string) bool { return c.Node(name) != nil || c.Awaited(name) }

// Awaited reports whether a node is one that the cluster began with and has not registered
// yet.
func (c *Catalog) Awaited(name string) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.awaitedLocked(name)
}

// UnnamedAt returns the provisional name of the node that was added without a name at a URL,
// empty if there is none.
func (c *Catalog) UnnamedAt(url string) string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for name, node := range c.mu.nodes {
		if Unnamed(name) && node.GetPeerUrl() == url {
			return name
		}
	}
	return ""
}

// NameOf returns the name of the node with a replica ID, empty if unknown.
func (c *Catalog) NameOf(replica uint64) string {
	if owner := c.Table().owners[replica]; owner != "" {
		return owner
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	for name, node := range c.mu.nodes {
		if node.GetReplicaId() == replica && replica != 0 { // a node that peers reported has none
			return name
		}
	}
	// Initial members have replica IDs before they register.
	members := c.opts.Identity.Members
	if i := int(replica) - 1; i >= 0 && i < len(members) && c.awaitedLocked(members[i]) {
		return members[i]
	}
	return ""
}

// namesLocked returns the names of all nodes, sorted.
func (c *Catalog) namesLocked() []string {
	names := slices.Collect(maps.Keys(c.mu.nodes))
	for _, name := range c.initialLocked() {
		if c.awaitedLocked(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Alone reports whether this node is certainly the only member now.
func (c *Catalog) Alone() bool { return c.opts.Replicas.Alone() }

// OnlyEverOne reports whether the table has at most one node, and no node was ever removed.
func (c *Catalog) OnlyEverOne() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.mu.nodes) <= 1 && len(c.mu.removed) == 0
}

// Voters returns the names of the members that vote, including founders that have never registered.
func (c *Catalog) Voters() []string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.DeleteFunc(c.namesLocked(), func(name string) bool { return IsLearner(c.mu.nodes[name]) })
}

// IsLearner reports whether a node may lack a vote: it was added as a learner, or is still joining.
func IsLearner(node *logv1.Node) bool {
	return node.GetLearner() || node.GetJoinsAsLearner() && node.GetStage() == logv1.Node_STAGE_ADDING
}
