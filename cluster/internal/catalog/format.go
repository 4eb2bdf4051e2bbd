package catalog

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/transport"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// unannouncedFormat is the newest format of a release that does not send its own in the handshake.
const unannouncedFormat = 5

// Format returns the active command format: the newest that all nodes have registered.
func (c *Catalog) Format() uint32 {
	_, format := c.oldest()
	return format
}

// CheckFormat rejects a command format that some node does not support, because applying such a
// command would stop that node (promise S4). If this node cannot tell yet, the error is ErrUnavailable.
func (c *Catalog) CheckFormat(needs uint32) error {
	if needs <= 1 {
		return nil
	}
	if name, format := c.oldest(); format < needs {
		if !c.KnowsFormat() || c.onlyHeardOf(name) {
			return fmt.Errorf("%w: this node has not received the current list of members", api.ErrUnavailable)
		}
		if c.Node(name).GetFormat() == 0 {
			if c.Node(c.opts.Identity.Name).GetFormat() == 0 { // its own registration is about to follow
				return fmt.Errorf("%w: this node is still starting", api.ErrUnavailable)
			}
			return api.Reject(logv1.Reason_REASON_UNKNOWN_COMMAND,
				"node %q has not started yet, and its version may not support this request; start it", name)
		}
		if needs > entry.AutomaticFormat {
			return api.Reject(logv1.Reason_REASON_UNKNOWN_COMMAND,
				"this request needs command format %d, but the cluster uses format %d; upgrade all nodes, and run `conclave upgrade finalize`", needs, format)
		}
		return api.Reject(logv1.Reason_REASON_UNKNOWN_COMMAND,
			"node %q runs a version that does not support this request; finish upgrading the nodes", name)
	}
	return nil
}

// KnowsFormat reports whether this node may log the commands of others in a data shard. A node
// that has joined can lead one before its node table has arrived. Its entries would state no
// format and follow the oldest rules, by which a restored counter gives its IDs again.
func (c *Catalog) KnowsFormat() bool {
	if !c.opts.Identity.Join {
		return true
	}
	self := c.Node(c.opts.Identity.Name)
	return self.GetFormat() != 0 && self.GetGeneration() >= c.opts.Identity.Generation
}

// oldest returns the node whose version has the oldest format. A founder that has never
// registered does not count once another one has: its registration is rejected if its format is
// older than that of all others.
func (c *Catalog) oldest() (name string, format uint32) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	name, format = c.oldestLocked()
	if name == "" { // no node has registered, so any version may
		if names := c.namesLocked(); len(names) > 0 {
			return names[0], 1
		}
	}
	return name, format
}

// oldestLocked returns the record with the oldest format, or "". Earlier
// releases restored records without a format. Two of those let each other register with any
// format, so they count as format 1; a single one is like a founder that has never registered.
func (c *Catalog) oldestLocked() (name string, format uint32) {
	var unknown []string
	for n, node := range c.mu.nodes {
		switch known := node.GetFormat(); {
		case known == 0:
			unknown = append(unknown, n)
		case name == "" || known < format || known == format && n < name:
			name, format = n, known
		}
	}
	if len(unknown) > 1 {
		return slices.Min(unknown), 1
	}
	return name, format
}

// admitFormat rejects a node that has not registered yet and whose version is too old for the
// log, before it receives any entry (promise S4). The record of the node that it replaces counts,
// because that has kept the log at its format.
func (c *Catalog) admitFormat(peer transport.Hello) error {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if _, format := c.oldestLocked(); cmp.Or(peer.Format, unannouncedFormat) < format {
		return fmt.Errorf("node %q runs an older version of Conclave than the members of its cluster, which use log format %d: "+
			"install the version that they run (%s), and start it again", peer.Name, format, c.opts.Version)
	}
	return nil
}
