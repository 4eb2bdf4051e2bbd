package profile

import (
	"fmt"
	"os/exec"
	"slices"
	"syscall"

	"github.com/conclavehq/conclave/test/rig/launch"
)

// Port is one of a node's two client ports.
type Port string

// The client ports. Both serve the native API and etcd's.
const (
	ClientPort Port = "client" // --listen-client-urls
	EtcdPort   Port = "etcd"   // --listen-etcd-urls
)

// Ports returns both client ports.
func Ports() []Port { return []Port{ClientPort, EtcdPort} }

// Node is a member of a [Cluster]. It keeps its data and ports across restarts. Only
// one goroutine at a time may start and stop it.
type Node struct {
	Name string
	// Dir is the data directory.
	Dir string
	// Binary is the program that the next start runs.
	Binary string
	// Flags are added at the next start, and override the others.
	Flags []string
	// Process is the most recent process.
	*launch.Process

	urls map[Port]string
	args []string
}

// URL returns the node's endpoint on a port.
func (n *Node) URL(port Port) string { return n.urls[port] }

// Start starts a node that is not running. It does not wait; WaitReady does.
func (n *Node) Start() error {
	cmd := exec.Command(n.Binary, slices.Concat(n.args, n.Flags)...)
	cmd.Env = append(launch.Environment(), MemoryEnv())
	process, err := launch.Start(cmd)
	if err != nil {
		return fmt.Errorf("starting %s: %w", n.Name, err)
	}
	n.Process = process
	return nil
}

// Stop stops a running node gracefully.
func (n *Node) Stop() error {
	code, err := n.End(syscall.SIGTERM)
	if err == nil && code != 0 {
		err = fmt.Errorf("%s exited with code %d:\n%s", n.Name, code, n.Tail())
	}
	return err
}

// Restart stops the node gracefully if it is running, starts it, and waits until it is
// ready, which requires a quorum.
func (n *Node) Restart() error {
	if n.Runs() {
		if err := n.Stop(); err != nil {
			return err
		}
	}
	if err := n.Start(); err != nil {
		return err
	}
	return n.WaitReady()
}
