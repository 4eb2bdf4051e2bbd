//go:build linux && amd64

package backend

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/conclavehq/conclave/test/faults/workload"
	"github.com/conclavehq/conclave/test/sim/world"
)

// Now implements workload.Machines.
func (*Backend) Now() time.Duration { return world.Now() }

// Spawn implements workload.Machines. A third of the clients have the slowest permitted clock, and a third
// the fastest.
func (b *Backend) Spawn(name string, main func(context.Context)) workload.Machine {
	c := &client{Host: b.world.NewHost(), home: b.world.Home(), nodes: b.nodes, cuts: make([]cut, len(b.nodes))}
	c.relink()
	b.clients = append(b.clients, c)
	c.Process = c.Start(world.Program{
		Name: name, Drift: (rand.Int64N(3) - 1) * b.settings.ClientDrift,
		Main: func(ctx context.Context) int {
			main(ctx)
			return 0
		},
	})
	return c
}

// client implements workload.Machine. Its links are those of the harness's clients at home, with its own
// cuts and delay in addition.
type client struct {
	*world.Host
	*world.Process
	home  *world.Host
	nodes []*world.Host
	cuts  []cut // by node
	delay time.Duration
}

type cut struct{ requests, responses bool }

func (c *client) relink() {
	for i, node := range c.nodes {
		out, in := c.home.Link(node), node.Link(c.home)
		out.Cut, in.Cut, in.Delay = out.Cut || c.cuts[i].requests, in.Cut || c.cuts[i].responses, in.Delay+c.delay
		c.SetLink(node, out)
		node.SetLink(c.Host, in)
	}
}

func (c *client) Cut(node int, requests, responses bool) {
	c.cuts[node] = cut{requests, responses}
	c.relink()
}

func (c *client) DelayResponses(by time.Duration) {
	c.delay = by
	c.relink()
}

func (c *client) Reset(node int, clientEnds, nodeEnds bool) {
	if clientEnds {
		c.ResetOwnEnds(c.nodes[node])
	}
	if nodeEnds {
		c.nodes[node].ResetOwnEnds(c.Host)
	}
}
