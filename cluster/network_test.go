package cluster_test

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/conclavehq/conclave/cluster"
)

// network is the connections between the nodes of a rig, which can be cut.
type network struct {
	mu    sync.Mutex
	names map[string]string   // by address
	conns map[net.Conn]string // open connections, with "from to"
	cut   map[string]bool     // nodes that are cut off, and links as "from to"
}

func newNetwork() *network {
	return &network{names: make(map[string]string), conns: make(map[net.Conn]string), cut: make(map[string]bool)}
}

// configure makes a node dial through the network.
func (w *network) configure(c *cluster.Config) {
	for _, p := range c.InitialCluster {
		w.names[p.URL[len("http://"):]] = p.Name
	}
	from := c.Name
	c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		w.mu.Lock()
		to := w.names[addr]
		blocked := w.blocked(from, to)
		w.mu.Unlock()
		if blocked {
			return nil, errors.New("the network is cut")
		}
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err != nil {
			return nil, err
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.blocked(from, to) {
			_ = conn.Close()
			return nil, errors.New("the network is cut")
		}
		w.conns[conn] = from + " " + to
		return conn, nil
	}
}

// blocked is called with the lock held.
func (w *network) blocked(from, to string) bool {
	return w.cut[from] || w.cut[to] || w.cut[from+" "+to]
}

// isolate cuts a node off from all others.
func (w *network) isolate(name string) { w.block(name) }

// separate cuts the link between two nodes.
func (w *network) separate(a, b string) { w.block(a+" "+b, b+" "+a) }

func (w *network) block(nodesOrLinks ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, key := range nodesOrLinks {
		w.cut[key] = true
	}
	for conn, ends := range w.conns {
		if w.blocked(ends[:1], ends[2:]) {
			_ = conn.Close()
			delete(w.conns, conn)
		}
	}
}

// reconnect ends the isolation of one node.
func (w *network) reconnect(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.cut, name)
}

// heal reconnects all nodes.
func (w *network) heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.cut)
}
