//go:build linux && amd64

// Package backend gives the fault harness simulated machines, for nodes and for clients.
package backend

import (
	"context"
	"io"
	"math/rand/v2"
	"os"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/rig/link"
	"github.com/conclavehq/conclave/test/faults/spec"
	"github.com/conclavehq/conclave/test/sim/world"
)

// Backend implements rig.Simulation and workload.Machines.
type Backend struct {
	settings spec.Sim
	world    *world.World
	network
	nodes []*world.Host
	disks []*nodeDisk

	// diskPrefix distinguishes the mount points of a sibling.
	diskPrefix string
	siblings   []*Backend
}

// New returns the backend of one cluster.
func New(w *world.World, settings spec.Sim) *Backend {
	separated.Do(separateProcesses)
	return &Backend{settings: settings, world: w}
}

// Connect implements rig.Backend.
func (b *Backend) Connect(nodes []string, _ uint64) (rig.Network, error) {
	b.hosts = map[string]*world.Host{link.Clients: b.world.Home()}
	for _, name := range nodes {
		b.hosts[name] = b.world.NewHost()
		b.nodes = append(b.nodes, b.hosts[name])
	}
	return &b.network, nil
}

// Host returns the machine of a node.
func (b *Backend) Host(node string) *world.Host { return b.hosts[node] }

// Start implements rig.Backend.
func (b *Backend) Start(node string, args, env []string, output *os.File) (rig.Process, error) {
	stderr := struct{ io.Writer }{output} // the logger would close a file before it exits
	return process{output: output, Process: b.hosts[node].Start(world.Program{
		Name:    node,
		Main:    func(ctx context.Context) int { return server(ctx, args[2:], env, stderr) },
		Drift:   rand.Int64N(2*b.settings.Drift+1) - b.settings.Drift,
		Stutter: b.settings.Stutter,
		Stalls:  b.settings.Stalls,
	})}, nil
}

// process implements rig.Process.
type process struct {
	*world.Process
	output *os.File
}

func (p process) Freeze() error {
	p.Signal(syscall.SIGSTOP)
	return nil
}

func (p process) WallClock() (func(time.Duration) error, error) {
	return func(by time.Duration) error {
		p.MoveWallClock(by)
		return nil
	}, nil
}

func (p process) Wait() syscall.WaitStatus {
	defer func() { _ = p.output.Close() }() // writes are not buffered
	return p.Process.Wait()
}
