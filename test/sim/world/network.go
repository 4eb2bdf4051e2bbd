//go:build linux && amd64

package world

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

const (
	// latency is the mean one-way delay of a healthy link.
	latency = 100 * time.Microsecond
	// retransmission is TCP's first retransmission timeout.
	retransmission = 200 * time.Millisecond
	// keepAlive is when an idle connection finds that its peer has lost it, as with Go's defaults.
	keepAlive = 15 * time.Second
)

// Link is the state of one direction between two hosts. The zero value is healthy.
type Link struct {
	// Cut holds back all data until the link is restored.
	Cut bool
	// Delay is added to each write, and up to Jitter more.
	Delay, Jitter time.Duration
	// Loss is the probability that a transmission must be repeated.
	Loss float64
	// BytesPerSecond limits each connection, unless it is 0.
	BytesPerSecond int64
}

// Host is a machine.
type Host struct {
	world   *World
	address netip.Addr
	links   map[netip.Addr]Link // by receiver
	disks   []*Disk
}

// network has the sockets of all hosts.
type network struct {
	hosts     []*Host
	listeners []*listener
	conns     []*conn // those that are open
	lastPort  uint16
	checksum  uint32 // of all data
}

// NewHost adds a machine.
func (w *World) NewHost() *Host {
	h := &Host{world: w, address: netip.AddrFrom4([4]byte{127, 0, 0, 1}), links: make(map[netip.Addr]Link)}
	if len(w.hosts) > 0 {
		h.address = w.hosts[len(w.hosts)-1].address.Next()
	}
	w.hosts = append(w.hosts, h)
	return h
}

// Home returns the host of the first process. Its address is 127.0.0.1.
func (w *World) Home() *Host { return w.hosts[0] }

// Address returns the host's IP address.
func (h *Host) Address() netip.Addr { return h.address }

// Link returns the state of the direction from h to another host.
func (h *Host) Link(to *Host) Link { return h.links[to.address] }

// SetLink changes the direction from h to another host. If it becomes better, delayed data arrives with
// the next retransmission.
func (h *Host) SetLink(to *Host, link Link) {
	before := h.links[to.address]
	if h.links[to.address] = link; link.Cut || link == before {
		return
	}
	for _, c := range h.world.conns {
		if c.owner.host == to && c.peer.owner.host == h {
			c.expedite(h.arrival(to, Now()+rand.N(2*retransmission)))
		}
	}
}

// Reset resets both ends of all connections between two hosts.
func (h *Host) Reset(with *Host) {
	for _, c := range h.world.conns {
		if a, b := c.owner.host, c.peer.owner.host; a == h && b == with || a == with && b == h {
			c.resetAt(Now())
		}
	}
}

// ResetOwnEnds resets only h's ends of its connections with another host, as a firewall can. That host finds out
// when it next writes.
func (h *Host) ResetOwnEnds(with *Host) {
	for _, c := range h.world.conns {
		if c.owner.host == h && c.peer.owner.host == with {
			c.shut = true
			c.resetAt(Now())
		}
	}
}

// arrival draws when a packet arrives at another host.
func (h *Host) arrival(to *Host, sent time.Duration) time.Duration {
	link := h.links[to.address]
	if link.Cut || link.Loss >= 1 || sent == never {
		return never
	}
	at := sent + latency/2 + around(latency/2) + link.Delay + rand.N(link.Jitter+1)
	for timeout := retransmission; rand.Float64() < link.Loss; timeout = min(2*timeout, 2*time.Minute) {
		at += timeout
	}
	return at
}

// roundTrip draws when the response to a packet arrives.
func (h *Host) roundTrip(to *Host) time.Duration { return to.arrival(h, h.arrival(to, Now())) }

func (n *network) closeSockets(p *Process) {
	for _, l := range slices.Clone(n.listeners) {
		if l.owner == p {
			l.close()
		}
	}
	for _, c := range slices.Clone(n.conns) {
		if c.owner == p {
			c.close()
		}
	}
}

// dropConnections closes the connections of a host without a FIN. A peer finds out when it next writes,
// or by its keepalive probe.
func (n *network) dropConnections(h *Host) {
	for _, c := range slices.Clone(n.conns) {
		if c.owner.host == h {
			c.shut = true
			c.peer.incoming = slices.DeleteFunc(c.peer.incoming, func(s segment) bool { return s.arrives == never })
			c.peer.receive(segment{arrives: Now() + keepAlive, end: syscall.ECONNRESET})
			c.close()
		}
	}
}
