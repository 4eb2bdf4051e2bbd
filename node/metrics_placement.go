package node

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclavehq/conclave/cluster"
)

// placementMetrics reports this node's view of the data shards' replicas.
type placementMetrics struct {
	placement func() cluster.Placement
}

var (
	underReplicatedDesc = prometheus.NewDesc("conclave_shard_under_replicated",
		"1 if the shard has fewer reachable voters than the placement policy requires.", []string{"shard"}, nil)
	moveDesc = prometheus.NewDesc("conclave_shard_move_seconds",
		"Time for which a replica of the shard has been joining or leaving; 0 if none is.", []string{"shard"}, nil)
	moveBlockedDesc = prometheus.NewDesc("conclave_shard_move_blocked",
		"1 if a necessary move of one of the shard's replicas cannot begin.", []string{"shard"}, nil)
)

// Describe implements prometheus.Collector.
func (m placementMetrics) Describe(descs chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{underReplicatedDesc, moveDesc, moveBlockedDesc} {
		descs <- desc
	}
}

// Collect implements prometheus.Collector.
func (m placementMetrics) Collect(metrics chan<- prometheus.Metric) {
	for _, s := range m.placement().Shards {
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
	}
}
