//go:build linux && amd64

package backend

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/conclavehq/conclave/test/faults/rig/link"
	"github.com/conclavehq/conclave/test/sim/world"
)

// network implements rig.Network. TCP hides duplicated and reordered packets, so it ignores those rules.
type network struct {
	hosts    map[string]*world.Host
	distance time.Duration
	clients  []*client
}

// each calls do for the directions between two endpoints, either of which may be link.All.
func (n *network) each(from, to string, do func(from, to *world.Host)) error {
	err := fmt.Errorf("there is no link from %q to %q", from, to)
	for a, sender := range n.hosts {
		for b, receiver := range n.hosts {
			if a != b && (from == a || from == link.All) && (to == b || to == link.All) {
				do(sender, receiver)
				err = nil
			}
		}
	}
	return err
}

func (n *network) Set(from, to string, r link.Rule) error {
	err := n.each(from, to, func(from, to *world.Host) {
		l := world.Link{Cut: r.Cut, Delay: r.Delay, Jitter: r.Jitter, Loss: r.Loss, BytesPerSecond: r.BytesPerSecond}
		if clients := n.hosts[link.Clients]; from != clients && to != clients {
			l.Delay += n.distance
		}
		from.SetLink(to, l)
	})
	for _, c := range n.clients {
		c.relink()
	}
	return err
}

func (n *network) SetAll(rules map[link.Way]link.Rule) (err error) {
	for _, broad := range []bool{true, false} {
		for way, rule := range rules {
			if broad == (way.From == link.All || way.To == link.All) {
				err = errors.Join(err, n.Set(way.From, way.To, rule))
			}
		}
	}
	return err
}

func (n *network) SetDistance(delay time.Duration) error {
	n.distance = delay
	return n.Clear()
}

func (n *network) Address(name string) netip.Addr { return n.hosts[name].Address() }
func (n *network) Clear() error                   { return n.Set(link.All, link.All, link.Rule{}) }
func (n *network) Reset(from, to string) error    { return n.each(from, to, (*world.Host).Reset) }
func (*network) Close() error                     { return nil }
