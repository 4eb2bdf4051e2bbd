package fitness

import (
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/internal/api/condition"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

const (
	// reportLasts is how long a report shows that its node works. A node that is aside for its disk returns
	// this long after another one fails.
	reportLasts = 2 * time.Second
	// A node has ample disk space with ampleFactor times its minimum. Equal disks that the cluster
	// fills by itself never differ by that much.
	ampleFactor = 3
)

// observe collects the measurements of this node and the reports of the others.
func (m *Monitor) observe(late time.Duration) observation {
	self, voters := m.opts.Catalog.Identity().Name, m.opts.Catalog.Voters()
	o := observation{
		write: m.opts.Replicas.LogWriteTime(), late: late, quorum: len(voters)/2 + 1,
		learner: catalog.IsLearner(m.opts.Catalog.Node(self)), lowDisk: m.opts.Disk().LowOnDisk,
		noSnapshot: m.opts.MissingForSnapshot() > 0,
	}
	reports := m.present()
	for _, name := range voters {
		status, peer := reports[name], m.opts.Peers.Get(name)
		if !api.Active(status) || peer == nil {
			continue
		}
		// Each node sends on connections of its own, and a proxy can delay those of one side only.
		roundTrip := max(peer.RoundTrip(), micros(status.GetFitness().GetRoundTripsUs()[self]))
		o.others = append(o.others, voter{
			path: roundTrip + micros(status.GetFitness().GetDelayUs()), cost: micros(status.GetFitness().GetCostUs()), slow: peers.Condition(status).Slow(),
		})
	}
	for _, r := range m.opts.Replicas.All() {
		working, quorum := m.working(r.Shard(), reports, false)
		o.stale = o.stale || len(working) >= quorum && m.Stale(r.Shard())
		running, _ := m.working(r.Shard(), reports, true)
		o.shards = append(o.shards, support{
			shard: r.Shard(), quorumWithout: len(working) >= quorum, spaceWithout: countWithSpace(working) >= quorum, othersLowOnDisk: len(running) > 0 && countWithSpace(running) == 0,
		})
	}
	return o
}

// present returns the current reports of the other nodes.
func (m *Monitor) present() map[string]*peerv1.StatusResponse {
	reports := make(map[string]*peerv1.StatusResponse)
	for _, r := range m.opts.Peers.Reports() {
		if r.Node != m.opts.Catalog.Identity().Name && r.Current(reportLasts) {
			reports[r.Node] = r.Status
		}
	}
	return reports
}

// working returns those of the reports whose nodes vote in a shard and are current in it, or may be stale,
// and the size of its quorum.
func (m *Monitor) working(shard uint64, reports map[string]*peerv1.StatusResponse, mayBeStale bool) (working []*peerv1.StatusResponse, quorum int) {
	voters := 0
	for _, r := range m.opts.Catalog.Table().Row(shard).GetReplicas() {
		if r.GetRole() == logv1.Replica_ROLE_JOINING || catalog.IsLearner(m.opts.Catalog.Node(r.GetNode())) {
			continue
		}
		voters++
		status := reports[r.GetNode()]
		if api.ActiveIn(status, shard) || mayBeStale && api.Active(status) && peers.ShardOf(status, shard) != nil {
			working = append(working, status)
		}
	}
	return working, voters/2 + 1
}

// countWithSpace returns how many of the nodes have ample disk space.
func countWithSpace(nodes []*peerv1.StatusResponse) (count int) {
	for _, node := range nodes {
		if api.Active(node) && !node.GetReserveUsed() && (node.FreeBytes == nil || node.GetFreeBytes() >= ampleFactor*node.GetMinFreeBytes()) {
			count++
		}
	}
	return count
}

// Report returns this node's fitness for the other nodes.
func (m *Monitor) Report() *peerv1.Fitness {
	v, roundTrips := m.verdict.Load(), make(map[string]int64)
	for _, name := range m.opts.Peers.Names() {
		if peer := m.opts.Peers.Get(name); peer != nil {
			roundTrips[name] = peer.RoundTrip().Microseconds()
		}
	}
	report := &peerv1.Fitness{Condition: string(v.condition), DelayUs: v.delay.Microseconds(), CostUs: v.cost.Microseconds(), RoundTripsUs: roundTrips}
	if v.condition.Aside() {
		report.AsideMs = max(1, time.Since(v.asideSince).Milliseconds())
	}
	disk, forSnapshot := m.opts.Disk(), m.opts.MissingForSnapshot()
	if v.condition == condition.LowDisk || forSnapshot > 0 || (disk.LowOnDisk || disk.Least > 0 && disk.Free < disk.Least+mostUnflushed) && m.anyStale() {
		report.LowDir, report.MissingBytes = disk.LowDir, max(disk.Missing(m.largestState()), forSnapshot)
	}
	if len(v.neededShards) > 0 && cramped(disk) && v.condition != condition.Stale {
		report.NeededIn = &peerv1.NeededIn{
			ShardIds: v.neededShards, NoSpace: disk.Short, NearNoSpace: disk.Near, ResultsAtLimit: disk.ResultsAtLimit, SpareBytes: disk.Spare,
			ReserveUsed: disk.ReserveUsed,
		}
	}
	if lag, known := m.Lag(); known {
		report.LagUs = new(lag.Microseconds())
	}
	return report
}

// largestState returns the size that this node's replicas have once they have caught up.
func (m *Monitor) largestState() (total int64) {
	reports := m.opts.Peers.Reports()
	for _, r := range m.opts.Replicas.All() {
		largest := int64(0)
		for _, report := range reports {
			largest = max(largest, peers.ShardOf(report.Status, r.Shard()).GetStateBytes())
		}
		total += largest
	}
	return total
}

// SnapshotReserve returns the disk space that a snapshot must leave free, given the minimum. A node that
// a quorum needs may use almost all of that.
func (m *Monitor) SnapshotReserve(least int64) int64 {
	if m.verdict.Load().neededForQuorum {
		return min(least, lastReserve)
	}
	return least
}

// Condition returns this node's condition.
func (m *Monitor) Condition() condition.Condition { return m.verdict.Load().condition }

func micros(us int64) time.Duration { return time.Duration(us) * time.Microsecond }
