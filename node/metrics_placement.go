package node

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
)

// placementMetrics reports this node's view of the members and the data shards' replicas.
type placementMetrics struct {
	placement func() api.Placement
	status    func() cluster.Status
}

var (
	underReplicatedDesc = prometheus.NewDesc("conclave_shard_under_replicated",
		"1 if the shard has fewer reachable voters than the placement policy requires.", []string{"shard"}, nil)
	moveDesc = prometheus.NewDesc("conclave_shard_move_seconds",
		"Time for which a replica of the shard has been joining or leaving; 0 if none is.", []string{"shard"}, nil)
	moveBlockedDesc = prometheus.NewDesc("conclave_shard_move_blocked",
		"1 if a necessary move of one of the shard's replicas cannot begin.", []string{"shard"}, nil)
	zoneAtRiskDesc = prometheus.NewDesc("conclave_shard_zone_at_risk",
		"1 if the shard loses its quorum when one zone fails; 0 if all nodes share a zone.", []string{"shard"}, nil)
	irreplaceableDesc = prometheus.NewDesc("conclave_member_irreplaceable",
		"1 if the other members cannot take over the member's replicas.", []string{"member"}, nil)
	drainedDesc  = prometheus.NewDesc("conclave_member_drained", "1 if the member is drained or being removed.", []string{"member"}, nil)
	versionsDesc = prometheus.NewDesc("conclave_member_versions", "Number of different versions among the members.", nil, nil)
)

// Describe implements prometheus.Collector.
func (m placementMetrics) Describe(descs chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{underReplicatedDesc, moveDesc, moveBlockedDesc, zoneAtRiskDesc, irreplaceableDesc, drainedDesc, versionsDesc} {
		descs <- desc
	}
}

// Collect implements prometheus.Collector.
func (m placementMetrics) Collect(metrics chan<- prometheus.Metric) {
	placement, versions := m.placement(), make(map[string]bool)
	for _, member := range m.status().Members {
		versions[member.GetVersion()] = true
	}
	delete(versions, "") // of a member that has not started
	metrics <- prometheus.MustNewConstMetric(versionsDesc, prometheus.GaugeValue, float64(len(versions)))
	for _, n := range placement.Nodes {
		metrics <- prometheus.MustNewConstMetric(irreplaceableDesc, prometheus.GaugeValue, truth(n.Irreplaceable), n.Name)
		metrics <- prometheus.MustNewConstMetric(drainedDesc, prometheus.GaugeValue, truth(n.Draining), n.Name)
	}
	for _, s := range placement.Shards {
		var moving time.Duration
		for _, r := range s.Replicas {
			if !r.Since.IsZero() {
				moving = max(moving, time.Since(r.Since))
			}
		}
		shard := strconv.FormatUint(s.ID, 10)
		metrics <- prometheus.MustNewConstMetric(underReplicatedDesc, prometheus.GaugeValue, truth(s.UnderReplicated), shard)
		metrics <- prometheus.MustNewConstMetric(moveDesc, prometheus.GaugeValue, moving.Seconds(), shard)
		metrics <- prometheus.MustNewConstMetric(moveBlockedDesc, prometheus.GaugeValue, truth(s.Blocked != ""), shard)
		metrics <- prometheus.MustNewConstMetric(zoneAtRiskDesc, prometheus.GaugeValue, truth(s.ZoneAtRisk), shard)
	}
}
