//go:build linux && amd64

package world

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

const (
	backlog = 4096
	// firstPort is the lowest port that the kernel assigns.
	firstPort = 1 << 15
)

type listener struct {
	owner    *Process
	address  netip.AddrPort
	accepted chan *conn
	closed   bool
}

func (n *network) listenerAt(address netip.AddrPort) *listener {
	if i := slices.IndexFunc(n.listeners, func(l *listener) bool { return l.address == address }); i >= 0 {
		return n.listeners[i]
	}
	return nil
}

func (n *network) assignPort(h *Host) netip.AddrPort {
	for {
		n.lastPort++
		if address := netip.AddrPortFrom(h.address, firstPort|n.lastPort); n.listenerAt(address) == nil {
			return address
		}
	}
}

// listen implements net.Listen for TCP and the host's own address.
func (w *World) listen(network, address string) (net.Listener, error) {
	p := w.caller()
	at, err := netip.ParseAddrPort(address)
	switch {
	case err != nil || at.Addr() != p.host.address:
		err = syscall.EADDRNOTAVAIL
	case w.listenerAt(at) != nil:
		err = syscall.EADDRINUSE
	case at.Port() == 0:
		at = w.assignPort(p.host)
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Addr: net.TCPAddrFromAddrPort(at), Err: os.NewSyscallError("bind", err)}
	}
	l := &listener{owner: p, address: at, accepted: make(chan *conn, backlog)}
	w.listeners = append(w.listeners, l)
	return l, nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.address) }

func (l *listener) Accept() (net.Conn, error) {
	c, ok := <-l.accepted
	l.owner.host.world.caller()
	if !ok {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
	return c, nil
}

func (l *listener) Close() error {
	if l.closed {
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
	l.close()
	return nil
}

func (l *listener) close() {
	w := l.owner.host.world
	w.listeners = slices.DeleteFunc(w.listeners, func(other *listener) bool { return other == l })
	l.closed = true
	close(l.accepted)
	for c := range l.accepted {
		c.close()
	}
}

// dial implements net.Dial for TCP and IP addresses.
func (w *World) dial(ctx context.Context, network, address string) (net.Conn, error) {
	from := w.caller().host
	at, _ := netip.ParseAddrPort(address) // no host has an invalid one
	fail := func(err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: net.TCPAddrFromAddrPort(at), Err: err}
	}
	to := slices.IndexFunc(w.hosts, func(h *Host) bool { return h.address == at.Addr() })
	if to < 0 {
		return fail(os.NewSyscallError("connect", syscall.ENETUNREACH))
	}
	for response := never; response == never; {
		wait := time.Second // until the SYN is sent again
		if response = from.roundTrip(w.hosts[to]); response != never {
			wait = response - Now()
		}
		if !pause.For(ctx, wait) {
			return fail(ctx.Err())
		}
	}
	p, l := w.caller(), w.listenerAt(at)
	if l == nil || len(l.accepted) == backlog {
		return fail(os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
	near, far := w.newConn(p, net.TCPAddrFromAddrPort(w.assignPort(from))), w.newConn(l.owner, net.TCPAddrFromAddrPort(at))
	near.peer, far.peer = far, near
	l.accepted <- far
	return near, nil
}
