package cluster

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Members returns the members, by name, each with its current status.
func (c *Cluster) Members(ctx context.Context) ([]Member, error) {
	return c.members.List(ctx)
}

// MembersView returns the members that this node knows, each with its current status. It needs no quorum.
func (c *Cluster) MembersView(ctx context.Context) []Member {
	members := c.members.Describe(ctx, c.catalog.Nodes())
	for i := range members {
		m := &members[i]
		m.ClockOffset, m.TimeGuessed = c.time.Offset(m.Node.GetName()), c.time.Guessed()
		if m.Node.GetName() == c.id.Name {
			m.Status = c.report()
			m.Uptime, m.FreeBytes = time.Since(c.started), m.Status.FreeBytes
		}
	}
	return members
}

// AddMember adds a node to the node table. Start it afterwards, with an empty data directory and
// Config.JoinExisting. It votes once it has caught up or, if it is a learner, when it is
// promoted. Without a name, it is recognized by its URL. The call is idempotent until the node
// registers.
func (c *Cluster) AddMember(ctx context.Context, name, url string, learner bool) (*logv1.Node, error) {
	return c.members.Add(ctx, name, url, learner)
}

// RemoveMember removes a node permanently, unless the running nodes would have no quorum without it.
func (c *Cluster) RemoveMember(ctx context.Context, name string) error {
	if err := c.repairer.MayDiscard(ctx, name); err != nil {
		return err
	}
	return c.members.Remove(ctx, name)
}

// PromoteMember gives a learner its vote, unless it has not caught up.
func (c *Cluster) PromoteMember(ctx context.Context, name string) error {
	return c.members.Promote(ctx, name)
}

// UpdateMember changes the peer URL at which the others look for a node. A running node stays in
// use at its current address. When the node starts again, its own configuration takes precedence.
func (c *Cluster) UpdateMember(ctx context.Context, name, url string) error {
	return c.members.Update(ctx, name, url)
}

// ReplaceMember replaces a node whose data is lost: it takes the node's replicas out of the
// shards and adds those of a new node with the same name. Start the new node afterwards, with
// an empty data directory. A node that is running with its data is not replaced.
func (c *Cluster) ReplaceMember(ctx context.Context, name string) (*logv1.Node, error) {
	if err := c.repairer.MayDiscard(ctx, name); err != nil {
		return nil, err
	}
	return c.members.Replace(ctx, name)
}

// TransferLeader makes a node the leader of a shard, or of all shards if shard is 0,
// and waits until this node sees the change.
func (c *Cluster) TransferLeader(ctx context.Context, shard uint64, node string) error {
	return c.leadership.Transfer(ctx, shard, node)
}

// GivenName returns the name of a node, empty if it was added without one and has not reported one
// yet.
func GivenName(node *logv1.Node) string {
	return catalog.GivenName(node)
}

// WithUnstarted returns the registered nodes and those unstarted founders that are not among them,
// by name.
func WithUnstarted(registered, unstarted []*logv1.Node) []*logv1.Node {
	return catalog.WithUnstarted(registered, unstarted)
}
