//go:build linux && amd64

package backend

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/node"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/sim/world"
)

// Sibling implements rig.Simulation.
func (b *Backend) Sibling(name string) rig.Simulation {
	sibling := &Backend{settings: b.settings, world: b.world, diskPrefix: name + "-"}
	b.siblings = append(b.siblings, sibling)
	return sibling
}

// Restore implements rig.Simulation.
func (b *Backend) Restore(name string, args []string, backup []byte) error {
	return b.command(name, func(ctx context.Context) error {
		settings, err := loadSettings(args[2:], nil)
		if err != nil {
			return err
		}
		return node.Restore(ctx, settings, zerolog.Nop(), bytes.NewReader(backup))
	})
}

// Save implements rig.Simulation.
func (b *Backend) Save(name string, dirs []string, out io.Writer) error {
	return b.command(name, func(ctx context.Context) error {
		return node.Rescue(ctx, zerolog.Nop(), cluster.RescueRequest{Dirs: dirs, DropLost: true}, out)
	})
}

// command runs a process on a node's machine, and waits for it.
func (b *Backend) command(name string, main func(context.Context) error) error {
	err := errors.New("the command ended without a result")
	b.hosts[name].Start(world.Program{Name: "a command on " + name, Main: func(ctx context.Context) int {
		err = main(ctx)
		return 0
	}}).Wait()
	return err
}
