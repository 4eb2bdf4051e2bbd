//go:build linux

package rig

import (
	"context"
	"errors"
	"io"
)

// Simulation is a backend that can host several clusters, and run the commands for stopped nodes.
type Simulation interface {
	Backend
	// Sibling returns the backend of another cluster, with its own machines.
	Sibling(name string) Simulation
	// Restore is `conclave snapshot restore --data-dir` for the node that has these arguments.
	Restore(node string, args []string, backup []byte) error
	// Save is `conclave snapshot save --all --drop-lost --data-dir` on a node's machine.
	Save(node string, dirs []string, out io.Writer) error
}

// Sibling prepares another cluster in the same simulation, without starting its nodes. The caller closes it.
func (c *Cluster) Sibling(name string, cfg Config) (*Cluster, error) {
	world, ok := c.backend.(Simulation)
	if !ok {
		return nil, errors.New("a second cluster needs a simulation")
	}
	cfg.Backend, cfg.Disks, cfg.DiskBytes = world.Sibling(name), true, 2<<30
	return prepare(cfg)
}

// Launch starts the nodes of a sibling, and waits until they serve.
func (c *Cluster) Launch(ctx context.Context) error { return c.start(ctx, nil) }

// Beside runs a task that does not use the cluster's nodes. Close waits for it.
func (c *Cluster) Beside(task func()) { c.beside.Go(task) }

// Restore fills the empty data directory of a sibling's node from a backup of a cluster.
func (n *Node) Restore(backup []byte) error {
	n.mu.Lock()
	args, _ := n.command()
	n.mu.Unlock()
	return n.cluster.backend.(Simulation).Restore(n.name, args, backup)
}

// Save writes a backup from the data directories of a sibling's stopped nodes.
func (c *Cluster) Save(out io.Writer, nodes ...*Node) error {
	var dirs []string
	for _, n := range nodes {
		dirs = append(dirs, n.dir)
	}
	return c.backend.(Simulation).Save(nodes[0].name, dirs, out)
}
