package transport

import "github.com/conclavehq/conclave/internal/stats"

// Traffic returns the counters of the Raft traffic with a member.
func (m *Mux) Traffic(node string) *stats.Peer {
	counters, ok := m.traffic.Load(node)
	if !ok {
		counters, _ = m.traffic.LoadOrStore(node, new(stats.Peer))
	}
	peer, _ := counters.(*stats.Peer)
	return peer
}
