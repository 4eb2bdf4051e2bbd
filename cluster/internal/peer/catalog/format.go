package catalog

import (
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Format returns the active command format: the newest that all nodes have registered. It is at least
// entry.MinFormat, whatever the table says, because no older node is admitted.
func (c *Catalog) Format() uint32 {
	_, format := c.oldest()
	return format
}

// CheckFormat rejects a command format that some node does not support, because applying such a
// command would stop that node (promise S4). If this node cannot tell yet, the error is ErrUnavailable.
func (c *Catalog) CheckFormat(needs uint32) error {
	if needs <= entry.MinFormat {
		return nil
	}
	switch name, format := c.oldest(); {
	case format >= needs:
		return nil
	case !c.KnowsFormat() || c.onlyHeardOf(name):
		return fmt.Errorf("%w: this node has not received the current list of members", api.ErrUnavailable)
	case c.Node(c.opts.Identity.Name).GetFormat() == 0: // its own registration is about to follow
		return fmt.Errorf("%w: this node is still starting", api.ErrUnavailable)
	case c.Node(name).GetFormat() == 0:
		return api.Reject(logv1.Reason_REASON_UNKNOWN_COMMAND,
			"node %q has not started yet, and its version may not support this request; start it", name)
	default:
		return api.Reject(logv1.Reason_REASON_UNKNOWN_COMMAND,
			"this request needs command format %d, but the cluster uses format %d; upgrade all nodes, and run `conclave upgrade finalize`", needs, format)
	}
}

// KnowsFormat reports whether this node may log the commands of others in a data shard. A node
// that has joined can lead one before its node table has arrived. Its entries would then follow
// the rules of an older format than the active one.
func (c *Catalog) KnowsFormat() bool {
	if !c.opts.Identity.Join {
		return true
	}
	self := c.Node(c.opts.Identity.Name)
	return self.GetFormat() != 0 && self.GetGeneration() >= c.opts.Identity.Generation
}

// oldest returns the active format, and the node that determines it, or "" if none has registered.
//
// A founder that has never registered does not count once another one has: its registration is rejected if its
// format is older than that of all others. But two records without a format, as some restores have stored them,
// let each other register with any format.
func (c *Catalog) oldest() (name string, format uint32) {
	c.mu.RLock()
	defer c.mu.RUnlock()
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
		return slices.Min(unknown), entry.MinFormat
	}
	return name, max(format, entry.MinFormat)
}

// CheckMinFormat returns an error if the newest format of a node's binary is too old for a peer of this version.
func CheckMinFormat(node string, format uint32) error {
	if format >= entry.MinFormat {
		return nil
	}
	return fmt.Errorf("node %q runs a version before 0.7.0, which cannot be in one cluster with this one: "+
		"upgrade to 0.7.0 first, or stop all nodes and start them with this version", node)
}

// admitVersion rejects a peer that is older than the previous release. A rejection can stop that peer, so it is
// final only once a quorum has registered this node. Until then, the old nodes may be the ones that serve.
func (c *Catalog) admitVersion(peer transport.Hello) error {
	err := CheckMinFormat(peer.Name, peer.Format)
	switch {
	case err == nil:
		return nil
	case c.Node(c.opts.Identity.Name).GetFormat() < entry.MinFormat:
		return fmt.Errorf("%w: %w", transport.ErrNotYet, err)
	}
	return fmt.Errorf("%w (%s)", err, c.opts.Version)
}

// admitFormat rejects a node that has not registered yet and whose version is too old for the
// log, before it receives any entry (promise S4). The record of the node that it replaces counts,
// because that has kept the log at its format.
func (c *Catalog) admitFormat(peer transport.Hello) error {
	if format := c.Format(); peer.Format < format {
		return fmt.Errorf("node %q runs an older version of Conclave than the members of its cluster, which use log format %d: "+
			"install the version that they run (%s), and start it again", peer.Name, format, c.opts.Version)
	}
	return nil
}
