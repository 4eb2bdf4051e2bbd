package system

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/test/rig/launch"
)

// readyWithin bounds how long a cluster may take until all nodes serve.
const readyWithin = 2 * time.Minute

// Cluster is a running cluster of one system.
type Cluster struct {
	system  System
	program string
	nodes   []Node
	running []*process
	proxies []*delayProxy
	layout  Layout
	mounts  []string
	groups  []string // the control groups of LimitCPU
}

// Layout describes a cluster.
type Layout struct {
	Nodes int
	// Zones, if not 0, is the number of zones that Conclave's nodes are in, in turn.
	Zones int
	// RoundTrip is added to the traffic between nodes, by a proxy in front of each peer port.
	RoundTrip time.Duration
	// RemoteClients adds the same to the traffic of clients.
	RemoteClients bool
	// OwnDisks gives each node a small file system in memory. It needs root.
	OwnDisks bool
	// Flags follow the system's arguments.
	Flags []string
	// Debug makes Conclave's nodes serve profiles.
	Debug bool
}

// unreplicated is a system that always runs as one node.
type unreplicated interface{ singleNode() }

func (Redis) singleNode()    {}
func (Postgres) singleNode() {}
func (Curator) singleNode()  {}

// Start makes a new cluster with its data in an empty directory, and returns
// when every node serves.
func Start(ctx context.Context, s System, program, dir string, layout Layout) (*Cluster, error) {
	settleDisk()
	c := &Cluster{system: s, program: program, layout: layout}
	if _, ok := s.(unreplicated); ok {
		layout.Nodes = 1
	}
	for urls := range slices.Chunk(launch.URLs(6*layout.Nodes), 6) {
		name := fmt.Sprintf("n%d", len(c.nodes)+1)
		n := Node{
			Name: name, Dir: filepath.Join(dir, name), SpareURL: urls[2], debugURL: urls[5],
			ClientURL: urls[0], ClientListenURL: urls[0], PeerURL: urls[1], PeerListenURL: urls[1],
		}
		if layout.RoundTrip > 0 {
			if n.PeerListenURL = urls[3]; layout.RemoteClients {
				n.ClientListenURL = urls[4]
			}
		}
		c.nodes = append(c.nodes, n)
	}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	return c, nil
}

// System returns the name of its system.
func (c *Cluster) System() string { return c.system.Name() }

// ProgramSize returns the size of the server's binary. For etcd, that includes the two tools whose work Conclave's also does.
func (c *Cluster) ProgramSize() (size int64, _ error) {
	programs := []string{c.program}
	if c.System() == (Etcd{}).Name() {
		programs = append(programs, filepath.Join(filepath.Dir(c.program), "etcdctl"), filepath.Join(filepath.Dir(c.program), "etcdutl"))
	}
	for _, program := range programs {
		info, err := os.Stat(program)
		if err != nil {
			return 0, err
		}
		size += info.Size()
	}
	return size, nil
}

// Dial makes a client that knows all nodes.
func (c *Cluster) Dial(ctx context.Context) (Client, error) {
	return c.system.Dial(ctx, c.Endpoints())
}

// Endpoints are the nodes' client URLs.
func (c *Cluster) Endpoints() []string {
	urls := make([]string, len(c.nodes))
	for i, n := range c.nodes {
		urls[i] = n.ClientURL
	}
	return urls
}

// Restart stops all nodes in order and starts them again. It returns how long it
// took from the start of the processes until all of them serve.
func (c *Cluster) Restart(ctx context.Context) (time.Duration, error) {
	if err := c.Stop(); err != nil {
		return 0, err
	}
	began := time.Now()
	err := c.start(ctx)
	return time.Since(began), err
}

// IsEtcd reports whether the cluster's nodes are etcd.
func (c *Cluster) IsEtcd() bool { return c.system.Name() == Etcd{}.Name() }

// RestartWith restarts the nodes with further flags.
func (c *Cluster) RestartWith(ctx context.Context, flags ...string) error {
	c.layout.Flags = slices.Concat(c.layout.Flags, flags)
	_, err := c.Restart(ctx)
	return err
}

// Reset replaces the cluster with an empty one at the same endpoints.
func (c *Cluster) Reset(ctx context.Context) error {
	if err := c.Stop(); err != nil {
		return err
	}
	for _, n := range c.nodes {
		if err := os.RemoveAll(n.Dir); err != nil {
			return err
		}
	}
	return c.start(ctx)
}

// Stop ends all nodes. It fails when one had to be killed.
func (c *Cluster) Stop() error {
	failures := []error{c.LiftCPULimit()}
	if c.system.Name() == (Etcd{}).Name() && len(c.running) > 1 {
		// Its leader would wait 7 s for a successor among nodes that are stopping too.
		for _, p := range c.running {
			failures = append(failures, p.kill())
		}
		c.running = nil
	}
	for _, p := range c.running {
		p.terminate()
	}
	for _, p := range c.running {
		failures = append(failures, p.wait())
	}
	for _, p := range c.proxies {
		p.close()
	}
	for _, dir := range c.mounts {
		failures = append(failures, run("umount", dir))
	}
	for _, group := range c.groups {
		failures = append(failures, os.Remove(group))
	}
	c.running, c.proxies, c.mounts, c.groups = nil, nil, nil, nil
	return errors.Join(failures...)
}

func (c *Cluster) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyWithin)
	defer cancel()
	for _, n := range c.nodes {
		for public, listen := range map[string]string{n.PeerURL: n.PeerListenURL, n.ClientURL: n.ClientListenURL} {
			if public == listen {
				continue
			}
			proxy, err := startDelayProxy(hostOf(public), hostOf(listen), c.layout.RoundTrip/2)
			if err != nil {
				return err
			}
			c.proxies = append(c.proxies, proxy)
		}
		if c.layout.OwnDisks {
			if err := c.mountDisk(n.Dir); err != nil {
				return err
			}
		}
		p, err := c.startNode(n)
		if err != nil {
			return err
		}
		c.running = append(c.running, p)
	}
	for i, n := range c.nodes {
		if err := c.awaitReady(ctx, c.running[i], n); err != nil {
			return err
		}
	}
	return nil
}

func hostOf(url string) string { return strings.TrimPrefix(url, "http://") }

func (c *Cluster) startNode(n Node) (*process, error) {
	if err := os.MkdirAll(filepath.Dir(n.Dir), 0o700); err != nil {
		return nil, err
	}
	if s, ok := c.system.(interface{ Prepare(self Node) error }); ok {
		if err := s.Prepare(n); err != nil {
			return nil, err
		}
	}
	arguments := append(c.system.Arguments(n, c.nodes), c.layout.Flags...)
	if c.layout.Zones > 0 {
		arguments = append(arguments, fmt.Sprint("--zone=z", slices.Index(c.nodes, n)%c.layout.Zones))
	}
	if c.layout.Debug {
		arguments = append(arguments, "--listen-debug-url="+n.debugURL)
	}
	return start(n.Name, n.Dir+".log", c.program, arguments...)
}

func (c *Cluster) awaitReady(ctx context.Context, p *process, n Node) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		err := c.system.Ready(attempt, n.ClientURL)
		cancel()
		if err == nil {
			return nil
		}
		select {
		case <-p.Ended():
			return fmt.Errorf("%s %s ended while starting: %s", c.system.Name(), n.Name, p.Tail())
		case <-ctx.Done():
			return fmt.Errorf("%s %s does not serve after %s: %w", c.system.Name(), n.Name, readyWithin, err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}
