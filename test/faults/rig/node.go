//go:build linux

package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// patience bounds what a node of a loaded machine may take to start or to end.
const patience = launch.Patience

// Node is one member of a cluster. Its process can be ended and started again on the
// same data and addresses. Its methods may be used by many goroutines.
type Node struct {
	name, host, members string
	dir, logPath        string
	cluster             *Cluster
	disk                Disk // nil without disks
	group               *group

	mu      sync.Mutex // protects what follows
	binary  string
	env     []string
	extra   []string
	excused []string // the log lines of expected quarantines
	life    *life    // the newest one; nil before the first
}

// life is one process of a node.
type life struct {
	process Process
	status  syscall.WaitStatus // valid once exited is closed
	exited  chan struct{}      // closed when the process has ended and was reaped
	logged  int64              // how long the log was when it began

	// Guarded by the node's mutex:
	paused  bool
	resumed time.Time      // the end of the last pause
	asked   syscall.Signal // SIGKILL or SIGTERM, once the harness has sent it
	doomed  bool           // it may end by itself
}

func (l *life) over() bool {
	select {
	case <-l.exited:
		return true
	default:
		return false
	}
}

// Name of the node, and of its endpoint in the network.
func (n *Node) Name() string { return n.name }

// ClientURL is where the SDK reaches it.
func (n *Node) ClientURL() string { return n.url(clientPort) }

// EtcdURL is where etcd's clients reach it.
func (n *Node) EtcdURL() string { return n.url(etcdPort) }

// PeerURL is where the other nodes reach it.
func (n *Node) PeerURL() string { return n.url(peerPort) }

// Dir is its data directory.
func (n *Node) Dir() string { return n.dir }

// Disk is what its data is on, or nil.
func (n *Node) Disk() Disk { return n.disk }

// Process returns the node's process, or an error if it has none.
func (n *Node) Process() (Process, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.life == nil || n.life.over() {
		return nil, fmt.Errorf("node %s: %w", n.name, os.ErrProcessDone)
	}
	return n.life.process, nil
}

// PID of the process, 0 when there is none.
func (n *Node) PID() int {
	if p, err := n.Process(); err == nil {
		return p.PID()
	}
	return 0
}

// SetFlag adds a flag, which wins over earlier ones of that name, for the lives to
// come.
func (n *Node) SetFlag(name, value string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.extra = append(slices.Clone(n.extra), name, value)
}

// Binary is the program of the next life.
func (n *Node) Binary() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.binary
}

// SetBinary changes the program for the lives to come, e.g. to another version.
func (n *Node) SetBinary(path string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.binary = path
}

// Exited is closed when the process has ended, by whatever cause. Each life has its
// own channel; before the first it is nil, which blocks.
func (n *Node) Exited() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.life == nil {
		return nil
	}
	return n.life.exited
}

// ExitCode of the last life that has ended: -1 when a signal has ended it, or when
// the process still runs.
func (n *Node) ExitCode() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.life == nil || !n.life.over() {
		return -1
	}
	return n.life.status.ExitStatus()
}

// Start starts the process and does not wait for it to serve.
func (n *Node) Start(ctx context.Context) error { return n.StartWith(ctx) }

// StartWith is Start with additional flags for this life, which win over earlier ones.
func (n *Node) StartWith(ctx context.Context, flags ...string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.life != nil && !n.life.over() {
		return fmt.Errorf("node %s runs already", n.name)
	}
	log, err := os.OpenFile(n.logPath, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	before, err := log.Stat()
	if err != nil {
		return errors.Join(err, log.Close())
	}
	args, env := n.command()
	process, err := n.cluster.backend.Start(n.name, append(args, flags...), env, log)
	if err != nil {
		return fmt.Errorf("starting node %s: %w", n.name, err)
	}
	l := &life{process: process, exited: make(chan struct{}), logged: before.Size()}
	n.life = l
	n.group.add(process.PID())
	n.cluster.note("%s started, process %d", n.name, process.PID())
	go func() {
		l.status = process.Wait()
		n.cluster.note("%s ended: %s", n.name, describe(l.status))
		n.reaped(l)
		close(l.exited)
	}()
	return nil
}

// command is what a user would type to start the node.
func (n *Node) command() (args, env []string) {
	args = []string{n.binary, "server",
		"--name", n.name,
		"--data-dir", n.dir,
		"--listen-client-urls", n.ClientURL(),
		"--listen-etcd-urls", n.EtcdURL(),
		"--listen-peer-urls", n.url(peerPort),
		"--initial-cluster", n.members,
		"--log-format", "json"}
	env = launch.Environment()
	if n.cluster.profile != nil {
		env = append(env, profile.MemoryEnv())
	} else {
		env = append(env, "ALLOW_NONE_AUTHENTICATION=yes")
	}
	return append(args, n.extra...), append(env, n.env...)
}
