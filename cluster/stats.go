package cluster

import "github.com/conclavehq/conclave/internal/stats"

// Stats has this node's counters since it started. They keep counting after the call.
type Stats struct {
	Proposals *stats.Proposals
	Backups   *stats.Backups
	// Applies has the time to apply and store each batch of log entries.
	Applies *stats.Durations
	// Peers has the other members by name, and Operations the replicas by shard.
	Peers      map[string]*stats.Peer
	Operations map[uint64]*stats.Operations
}

// Stats returns this node's counters.
func (c *Cluster) Stats() Stats {
	s := Stats{
		Proposals: c.router.Proposals(), Applies: c.replicas.Applies(), Backups: c.backups.Confirmed(),
		Peers: make(map[string]*stats.Peer), Operations: make(map[uint64]*stats.Operations),
	}
	for _, name := range c.peers.Names() {
		s.Peers[name] = c.port.Mux().Traffic(name)
	}
	for _, r := range c.replicas.All() {
		if operations := r.Operations(); operations != nil {
			s.Operations[r.Shard()] = operations
		}
	}
	return s
}
