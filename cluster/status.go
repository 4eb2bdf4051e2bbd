package cluster

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/internal/security/secure"
	"github.com/conclavehq/conclave/internal/stats"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// Status is this node's view of itself and its shards.
type Status struct {
	Name      string
	ClusterID uint64
	ReplicaID uint64
	Version   string
	// Placed reports whether the cluster has placement. Shards has all active shards nevertheless.
	Placed  bool
	Shards  []api.ShardStatus
	Members []*logv1.Node
	// Unstarted lists the founders that have never registered, and so are not in Members.
	Unstarted []*logv1.Node
	// Conflicts lists the peers that are running, but not as members of this cluster.
	Conflicts []Conflict
	// NoSpace lists the nodes whose disks are nearly full, as far as this node knows.
	// While there are any, the cluster rejects writes that make its state larger.
	NoSpace []string
	// NoMemory lists the nodes whose in-memory state is at its limit. The shards with a replica
	// on one of them reject writes that add to that state.
	NoMemory []string
	// MostMemory has what takes the most memory on each of those, as far as they report it.
	MostMemory map[string]*peerv1.MemoryUse
	// Damage lists the damaged replicas of all nodes, as far as this node knows.
	Damage []Damage
	// Successor is the ID of a cluster that was made of this one, as if its quorum was lost;
	// 0 if none is known.
	Successor uint64
	KeyHistory
}

// Status returns this node's view of itself and its shards, without asking other nodes.
func (c *Cluster) Status() Status {
	noSpace, noMemory := c.gate.Alarms()
	conflicts, successor := c.otherClusters()
	return Status{
		Name: c.id.Name, ClusterID: c.id.ClusterID, ReplicaID: c.id.ReplicaID, Version: c.cfg.Version,
		Placed: c.catalog.Placed(), Shards: c.shards(), Members: c.catalog.Nodes(), Unstarted: c.catalog.Unstarted(),
		Conflicts: conflicts, Successor: successor,
		NoSpace: noSpace, NoMemory: noMemory, MostMemory: c.gate.MostMemory(), Damage: c.damage(), KeyHistory: c.disk.KeyHistory(),
	}
}

// otherClusters returns the conflicts and the successor that this node or a reachable member knows. After a
// failover, only the former standby has the addresses of the old cluster.
func (c *Cluster) otherClusters() (conflicts []Conflict, successor uint64) {
	conflicts, successor = c.registrar.Conflicts(), c.registrar.Successor()
	for _, r := range c.peers.Reports() {
		if r.Node == c.id.Name || !r.Current(peers.ReportLasts) {
			continue
		}
		successor = cmp.Or(successor, r.Status.GetSuccessor())
		for _, node := range slices.Sorted(maps.Keys(r.Status.GetConflicts())) {
			if !slices.ContainsFunc(conflicts, func(known Conflict) bool { return known.Node == node }) {
				conflicts = append(conflicts, Conflict{Node: node, Reason: r.Status.GetConflicts()[node]})
			}
		}
	}
	return conflicts, successor
}

// report returns this node's status for the other nodes and for the planner.
func (c *Cluster) report() *peerv1.StatusResponse {
	disk := c.fitness.DiskIn(api.SystemShard)
	status := &peerv1.StatusResponse{
		Name: c.id.Name, Version: c.cfg.Version, Binary: c.registrar.Binary(), UptimeMs: time.Since(c.started).Milliseconds(),
		EtcdUrls: c.cfg.EtcdURLs, EtcdNamespace: c.cfg.EtcdNamespace, Shards: c.peers.Report(), Clocks: c.time.Report(),
		NoSpace: disk.Short, SpareBytes: disk.Spare, MinFreeBytes: disk.Least, QuotaBytes: max(0, c.cfg.Quota),
		MemoryPressure: c.gate.Pressure(), MemoryLimitBytes: c.cfg.StateMemory, MostMemory: c.gate.OwnMostMemory(), RejectsLarge: c.gate.RejectsLarge(),
		NearNoSpace: disk.Near, ResultsAtLimit: disk.ResultsAtLimit, ReserveUsed: disk.ReserveUsed, Fitness: c.fitness.Report(),
		Damage: c.repairer.Report(), RecentRebuilds: uint32(c.repairer.Stats().RecentRebuilds),
		LastBackupMs: new(c.backups.Confirmed().Cluster.Load() * 1000), OpenPorts: c.cfg.OpenPorts,
		RejectsClients: c.cfg.RejectsClients != nil && c.cfg.RejectsClients(),
	}
	status.DiskReserves = c.disk.Reserves()
	status.Conflicts, status.Successor = make(map[string]string), c.registrar.Successor()
	for _, conflict := range c.registrar.Conflicts() {
		if conflict.IsFormer() { // each member finds the others itself, and a stray would blame the wrong side
			status.Conflicts[conflict.Node] = conflict.Reason
		}
	}
	if disk.Least > 0 {
		status.FreeBytes = new(disk.Free)
	}
	for _, shard := range status.Shards {
		shard.Stale = c.fitness.Stale(shard.GetShardId())
	}
	alarms := c.quota.Report()
	status.QuotaAlarms = alarms[:min(len(alarms), maxReportedAlarms)]
	for _, port := range []*secure.Port{c.cfg.Secure, c.cfg.ClientTLS} {
		if port != nil {
			status.CertificateExpiresMs, status.CaExpiresMs = earlier(status.CertificateExpiresMs, port.Expires()), earlier(status.CaExpiresMs, port.CAExpires())
		}
	}
	for _, use := range c.cfg.ClientTLS.Clients() {
		status.ClientCertificates = append(status.ClientCertificates,
			&peerv1.ClientCertificate{User: use.User, ExpiresMs: use.Expires.UnixMilli(), Due: use.Due, Active: use.Active})
	}
	return status
}

// ClientCertificates returns the most urgent certificate of each user on all reachable nodes, without asking them.
func (c *Cluster) ClientCertificates() []secure.ClientUse {
	all := c.cfg.ClientTLS.Clients()
	for _, r := range c.peers.Reports() {
		for _, use := range r.Status.GetClientCertificates() {
			if current := r.Current(peers.ReportLasts); current || !use.GetDue() { // a renewal stays known
				all = append(all, secure.ClientUse{
					User: use.GetUser(), Expires: time.UnixMilli(use.GetExpiresMs()), Due: use.GetDue(), Active: use.GetActive() && current,
				})
			}
		}
	}
	return secure.MostUrgent(all)
}

// earlier returns the earlier of two times in Unix milliseconds. Zero values are never.
func earlier(ms int64, t time.Time) int64 {
	if t.IsZero() || ms != 0 && ms < t.UnixMilli() {
		return ms
	}
	return t.UnixMilli()
}

// shards returns the status of all active shards.
func (c *Cluster) shards() []api.ShardStatus {
	local := c.peers.LocalShards()
	var all []api.ShardStatus
	for _, id := range c.catalog.Shards() {
		r, ok := c.replicas.Replica(id)
		if i := slices.IndexFunc(local, func(s api.ShardStatus) bool { return s.Shard == id }); i >= 0 && ok && r.Serving() {
			if c.catalog.Node(c.id.Name).GetLearner() && c.Stale(id) { // it never campaigns, so it would remember its leader forever
				local[i].Leader = ""
			}
			all = append(all, local[i])
			continue
		}
		leader := c.locator.Leader(id)
		all = append(all, api.ShardStatus{Shard: id, Term: leader.Term, Leader: leader.Node, IsLeader: leader.Local != nil, Remote: true})
	}
	return all
}

// StateMemory returns the size of the records that this node's replicas must keep in memory.
func (c *Cluster) StateMemory() int64 { return c.replicas.StateMemory() }

// MostMemory returns the n largest parts of StateMemory, the largest first.
func (c *Cluster) MostMemory(n int) (most []*peerv1.MemoryUse) {
	for _, use := range c.replicas.MostMemory(n) {
		id := uint32(use.Namespace)
		most = append(most, &peerv1.MemoryUse{NamespaceId: id, Namespace: c.catalog.NamespaceByID(id).GetName(), Kind: use.Kind.String(), Bytes: use.Bytes})
	}
	return most
}

// MemoryAdvice names what takes the most memory on a node, which may be nil, and says how to free memory.
func MemoryAdvice(most *peerv1.MemoryUse) string { return api.MemoryAdvice(most) }

// IsLearner reports whether the node itself is a learner, as it also is while it joins.
func (s Status) IsLearner() bool {
	for _, node := range s.Members {
		if node.GetName() == s.Name {
			return catalog.IsLearner(node)
		}
	}
	return false
}

// LeaderURLs returns the client URLs of the node that leads a shard; nil if that is
// this node, or unknown.
func (c *Cluster) LeaderURLs(shard uint64) []string {
	leader := c.locator.Leader(shard)
	if leader.Node == "" || leader.Node == c.id.Name {
		return nil
	}
	return c.catalog.Node(leader.Node).GetClientUrls()
}

// HasReplica reports whether this node answers reads of a shard from a replica of its own.
func (c *Cluster) HasReplica(shard uint64) bool { return c.locator.Serving(shard) != nil }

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
		s.Operations[r.Shard()] = r.Operations()
	}
	return s
}
