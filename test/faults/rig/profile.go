//go:build linux

package rig

import (
	"context"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// applyProfile gives the nodes the certificates and flags of the profile, if there is one.
func (c *Cluster) applyProfile() (err error) {
	if c.profile == nil {
		return nil
	}
	for _, n := range c.nodes {
		flags, err := c.profile.ServerFlags(n.name, n.host, "127.0.0.1") // some clients use a local relay
		if err != nil {
			return err
		}
		n.extra = append(flags, n.extra...)
	}
	// A login needs a quorum, and the harness must also observe clusters that have none.
	if c.root, err = c.profile.UserTLS(profile.Root()); err != nil {
		return err
	}
	c.ask = newAsker(c.root)
	return nil
}

// Dial returns a client of all nodes that has every permission. The caller closes it.
func (c *Cluster) Dial(ctx context.Context, opts ...conclave.Option) (*conclave.Client, error) {
	return conclave.Dial(ctx, c.Endpoints(), append([]conclave.Option{conclave.WithTLS(c.root)}, opts...)...)
}

// DialNode is Dial for a client that uses only one node.
func (c *Cluster) DialNode(ctx context.Context, n *Node, opts ...conclave.Option) (*conclave.Client, error) {
	return conclave.Dial(ctx, []string{n.ClientURL()}, append([]conclave.Option{conclave.WithTLS(c.root), conclave.WithFixedEndpoints()}, opts...)...)
}

// CLIEnv returns the environment in which the CLI has every permission.
func (c *Cluster) CLIEnv() []string {
	if c.profile == nil {
		return launch.Environment()
	}
	return append(launch.Environment(), c.profile.Env(profile.Root())...)
}
