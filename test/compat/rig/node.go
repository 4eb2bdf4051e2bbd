package rig

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/test/rig/launch"
)

// Node is one server process that can be killed and started again on the same
// directory and ports. Its methods are for one goroutine.
type Node struct {
	// Name of the node in its cluster.
	Name string
	// Endpoint is the address where etcd's clients are served by grpc-go.
	Endpoint string
	// Site is the address of Conclave's own clients, which serves etcd's as well;
	// with etcd it is the Endpoint.
	Site string
	// Peer is the address where the other nodes are served.
	Peer string
	// Variables are further ones of its environment, as NAME=VALUE.
	Variables []string

	program Program
	args    []string
	t       testing.TB
	life    *launch.Process // nil while it does not run
}

// Secure has a node that does not run yet serve etcd's clients over TLS, with the flags that
// etcd has for it.
func (n *Node) Secure(flags ...string) {
	for i, arg := range n.args {
		if arg == "http://"+n.Endpoint {
			n.args[i] = "https://" + n.Endpoint
		}
	}
	n.args = append(n.args, flags...)
}

// Start starts the process and returns without waiting for it to be ready.
func (n *Node) Start() {
	n.t.Helper()
	if n.life != nil {
		n.t.Fatalf("node %s runs already", n.Name)
	}
	cmd := exec.Command(n.program.Path(n.t), n.args...)
	if len(n.Variables) > 0 {
		cmd.Env = append(launch.Environment(), n.Variables...)
	}
	var err error
	if n.life, err = launch.Start(cmd); err != nil {
		n.t.Fatal(err)
	}
}

// WaitReady waits until the node serves, and fails the test if it ends first.
func (n *Node) WaitReady() {
	n.t.Helper()
	if err := n.life.WaitReady(); err != nil {
		n.t.Fatal(err)
	}
}

// Kill ends the process with SIGKILL and waits for its end.
func (n *Node) Kill() { n.end(syscall.SIGKILL) }

// Stop ends the process with SIGTERM and waits for its end.
func (n *Node) Stop() { n.end(syscall.SIGTERM) }

// Restart kills the process, starts another one and waits until it serves.
func (n *Node) Restart() {
	n.t.Helper()
	n.Kill()
	n.Start()
	n.WaitReady()
}

func (n *Node) end(signal syscall.Signal) {
	n.t.Helper()
	if n.life == nil {
		return
	}
	if _, err := n.life.End(signal); err != nil {
		n.t.Error(err)
	}
	n.life = nil
}
