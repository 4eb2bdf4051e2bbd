//go:build linux && amd64

package backend

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/test/sim/world"
)

const proxyPort = 7400

// StartProxy implements workload.Machine. The proxy is a process of its own, so it runs while the client is paused.
func (c *client) StartProxy(targets []string) (address string, kill func()) {
	address = netip.AddrPortFrom(c.Address(), proxyPort).String()
	proxy := c.Start(world.Program{Name: "proxy", Main: func(context.Context) int {
		listener, err := net.Listen("tcp", address)
		for err == nil {
			var conn net.Conn
			if conn, err = listener.Accept(); err == nil {
				go forward(conn, targets)
			}
		}
		panic(err) // only a kill ends it
	}})
	return address, func() { proxy.Signal(syscall.SIGKILL) }
}

// forward connects a client to a random target that accepts, and closes each side when the other ends.
func forward(client net.Conn, targets []string) {
	pipe := func(to, from net.Conn) {
		_, _ = io.CopyBuffer(to, from, make([]byte, 4<<10))
		_ = to.Close()
	}
	for _, i := range rand.Perm(len(targets)) {
		if node, err := net.DialTimeout("tcp", targets[i], time.Second); err == nil {
			go pipe(node, client)
			pipe(client, node)
			return
		}
	}
	_ = client.Close()
}
