//go:build linux && amd64

package main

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

// backend implements rig.Backend.
type backend struct {
	settings spec.Sim
	world    *world.World
	network
	disks []*nodeDisk
}

func (b *backend) Connect(nodes []string, _ uint64) (rig.Network, error) {
	b.hosts = map[string]*world.Host{link.Clients: b.world.Home()}
	for _, name := range nodes {
		b.hosts[name] = b.world.NewHost()
	}
	return &b.network, nil
}

func (b *backend) Start(node string, args, env []string, output *os.File) (rig.Process, error) {
	stderr := struct{ io.Writer }{output} // the logger would close a file before it exits
	return process{output: output, Process: b.hosts[node].Start(world.Program{
		Name:    node,
		Main:    func(ctx context.Context) int { return server(ctx, args[2:], env, stderr) },
		Drift:   rand.Int64N(2*b.settings.Drift+1) - b.settings.Drift,
		Stutter: b.settings.Stutter,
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
	defer func() { check(p.output.Close()) }()
	return p.Process.Wait()
}
