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
	c := client{Host: b.world.NewHost(), nodes: b.nodes}
	c.Process = c.Start(world.Program{
		Name: name, Drift: (rand.Int64N(3) - 1) * b.settings.ClientDrift,
		Main: func(ctx context.Context) int {
			main(ctx)
			return 0
		},
	})
	return c
}

// client implements workload.Machine.
type client struct {
	*world.Host
	*world.Process
	nodes []*world.Host
}

func (c client) Cut(node int, requests, responses bool) {
	c.SetLink(c.nodes[node], world.Link{Cut: requests})
	c.nodes[node].SetLink(c.Host, world.Link{Cut: responses})
}

func (c client) Reset() {
	for _, node := range c.nodes {
		c.Host.Reset(node)
	}
}
