// Package testport reserves loopback ports for tests, also across concurrent test processes.
// It imports only the standard library.
package testport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
)

// Ports are taken from below the range that systems give to outgoing connections: a
// client of one node could otherwise sit on the port of another one that is down for
// the moment. They come in blocks.
const (
	firstPort = 12000
	lastPort  = 31000
	blockSize = 100
)

// ports are those of this test process. It listens on the first port of each of its
// blocks for as long as it lives: so other test processes, which do the same, leave the
// block alone, and nothing is left behind that says it is taken.
var ports struct {
	sync.Mutex // protects what follows
	blocks     []net.Listener
	next, end  int // of the newest block
}

// Addresses returns n loopback addresses that nobody listens on. No other test gets one
// of them while this process lives, not even while the node that has it is down. They
// come in order, as text too.
func Addresses(n int) []string {
	free := make([]string, n)
	for i := range free {
		l := take()
		free[i] = l.Addr().String()
		_ = l.Close()
	}
	slices.Sort(free)
	return free
}

// Listen listens on a reserved port until the test ends. Use it instead of port 0 if the test
// closes the listener and then listens on its address again, or expects that nothing does.
func Listen(t testing.TB) net.Listener {
	l := take()
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// take listens on the next free port of this process.
func take() net.Listener {
	ports.Lock()
	defer ports.Unlock()
	for {
		if ports.next == ports.end {
			takeBlock()
		}
		l, err := listen(ports.next)
		ports.next++
		if err == nil {
			return l
		}
	}
}

// takeBlock takes a block that no test process has.
func takeBlock() {
	for _, i := range rand.Perm((lastPort - firstPort) / blockSize) {
		first := firstPort + i*blockSize
		if l, err := listen(first); err == nil {
			ports.blocks = append(ports.blocks, l)
			ports.next, ports.end = first+1, first+blockSize
			return
		}
	}
	panic("other test processes have all ports")
}

func listen(port int) (net.Listener, error) {
	return net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
}
