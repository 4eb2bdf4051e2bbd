package servertest

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	conclave "github.com/conclavehq/conclave/sdk"
)

// frontend is one endpoint for several nodes, like a Kubernetes Service. It gives each node three
// connections in turn, so that consecutive ones often reach the same node.
type frontend struct {
	url string

	mu       sync.Mutex // protects the fields below
	accepted int
	stopped  bool
	// open has the node's side of each client connection.
	open map[net.Conn]net.Conn
}

func newFrontend(t *testing.T, nodes ...string) *frontend {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	f := &frontend{url: "http://" + l.Addr().String(), open: make(map[net.Conn]net.Conn)}
	var tasks sync.WaitGroup
	tasks.Go(func() {
		for i := 0; ; i++ {
			client, err := l.Accept()
			if err != nil {
				return
			}
			tasks.Go(func() { f.forward(client, strings.TrimPrefix(nodes[i/3%len(nodes)], "http://")) })
		}
	})
	t.Cleanup(func() {
		f.stop()
		_ = l.Close()
		tasks.Wait()
	})
	return f
}

func (f *frontend) forward(client net.Conn, address string) {
	defer client.Close()
	node, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer node.Close()
	f.mu.Lock()
	stopped := f.stopped
	f.open[client] = node
	f.accepted++
	f.mu.Unlock()
	if stopped {
		return
	}
	go func() {
		_, _ = io.Copy(node, client)
		_ = node.Close()
	}()
	_, _ = io.Copy(client, node)
}

// cut closes both ends of all connections.
func (f *frontend) cut() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for client, node := range f.open {
		_, _ = client.Close(), node.Close()
	}
	clear(f.open)
}

// stop also closes all later connections.
func (f *frontend) stop() {
	f.mu.Lock()
	f.stopped = true
	f.mu.Unlock()
	f.cut()
}

func (f *frontend) connections() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.accepted
}

// dialAt returns a client of some endpoints, which is closed when the test ends.
func dialAt(t *testing.T, urls []string, opts ...conclave.Option) *conclave.Client {
	t.Helper()
	c, err := conclave.Dial(t.Context(), urls, opts...)
	check(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}
