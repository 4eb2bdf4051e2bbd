package profile

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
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

// LogsVariable names a directory that receives the complete logs of all nodes.
const LogsVariable = "CONCLAVE_TEST_LOGS"

// Node is a member of a [Cluster]. It keeps its data and ports across restarts, and a change to a field
// applies to the next start. Only one goroutine at a time may start and stop it.
type Node struct {
	// Name is empty if Env tells the node its name and its cluster.
	Name string
	// Dir is the data directory.
	Dir string
	// ClientURL, EtcdURL and PeerURL are where it listens. EtcdURL may be empty.
	ClientURL, EtcdURL, PeerURL string
	// InitialCluster has NAME=PEER-URL of each member, with commas between them.
	InitialCluster string
	// Binary is the program.
	Binary string
	// Flags override all other flags.
	Flags []string
	// Env has further environment variables, as NAME=VALUE.
	Env []string
	// Process is the most recent process, or nil before the first start.
	*launch.Process

	cluster *Cluster
	// baseFlags are those of the profile and the Config.
	baseFlags []string
}

// URL returns the node's endpoint on a port. Without an etcd port, etcd's clients use the client port.
func (n *Node) URL(port Port) string {
	if port == EtcdPort && n.EtcdURL != "" {
		return n.EtcdURL
	}
	return n.ClientURL
}

// Address is URL without the scheme.
func (n *Node) Address(port Port) string {
	_, address, _ := strings.Cut(n.URL(port), "://")
	return address
}

// Identity returns the flags that both `server` and `snapshot restore` need.
func (n *Node) Identity() []string {
	if n.Name == "" {
		return []string{"--data-dir", n.Dir}
	}
	flags := []string{"--name", n.Name, "--data-dir", n.Dir, "--initial-cluster", n.InitialCluster}
	if n.cluster.cfg.AsEtcd {
		flags = append(flags, "--initial-advertise-peer-urls", n.PeerURL)
	}
	return flags
}

// Args returns the arguments of the next start.
func (n *Node) Args() []string {
	args := []string{"server", "--log-format", "json"}
	if n.cluster.cfg.AsEtcd {
		args = []string{"--advertise-client-urls", n.ClientURL}
	}
	args = append(args, "--listen-client-urls", n.ClientURL, "--listen-peer-urls", n.PeerURL)
	if n.EtcdURL != "" {
		args = append(args, "--listen-etcd-urls", n.EtcdURL)
	}
	return slices.Concat(args, n.Identity(), n.baseFlags, n.Flags)
}

// Clone returns a stopped node with the same settings, as an operator might start by mistake.
func (n *Node) Clone() *Node {
	clone := *n
	clone.Process = nil
	return &clone
}

// Start starts a node that is not running. It does not wait; WaitReady does.
func (n *Node) Start() error { return n.StartCommand(exec.Command(n.Binary, n.Args()...)) }

// StartCommand is Start with another command line, such as one that sets a resource limit first.
func (n *Node) StartCommand(cmd *exec.Cmd) error {
	if n.Runs() {
		return fmt.Errorf("%s is already running", n.Name)
	}
	if cmd.Env == nil {
		cmd.Env = launch.Environment()
	}
	cmd.Env = append(cmd.Env, n.Env...)
	if dir := os.Getenv(LogsVariable); dir != "" {
		name := strings.ReplaceAll(strings.TrimPrefix(n.cluster.dir, os.TempDir()+"/"), "/", "_")
		cmd.Stderr = logFile(filepath.Join(dir, name+"."+n.Name+".log"))
		if _, err := cmd.Stderr.Write(nil); err != nil {
			return fmt.Errorf("%s: %w", LogsVariable, err)
		}
	}
	process, err := launch.Start(cmd)
	if err != nil {
		return fmt.Errorf("starting %s: %w", n.Name, err)
	}
	n.Process = process
	n.cluster.own(process)
	return nil
}

// logFile is the path of a file that all processes of a node append to.
type logFile string

// Write implements io.Writer.
func (path logFile) Write(data []byte) (int, error) {
	file, err := os.OpenFile(string(path), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	n, err := file.Write(data)
	return n, errors.Join(err, file.Close())
}

// Runs reports whether the node has a process that has not ended.
func (n *Node) Runs() bool { return n.Process != nil && n.Process.Runs() }

// Kill ends the node's process, if it has one, with SIGKILL.
func (n *Node) Kill() {
	if n.Process != nil {
		n.Process.Kill()
	}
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
