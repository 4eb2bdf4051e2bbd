package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclavehq/conclave/cluster"
)

// registerRepair adds the metrics of scrubs, quarantines and rebuilds.
func registerRepair(registry *prometheus.Registry, c *cluster.Cluster) {
	registry.MustRegister(
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "conclave_corruptions_total", Help: "Comparisons that found diverged replicas.",
		}, func() float64 { return float64(c.RepairStats().Mismatches) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "conclave_damaged_replicas", Help: "Quarantined, degraded or disputed replicas in the cluster, as far as this node knows.",
		}, func() float64 { return float64(len(c.Status().Damage)) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "conclave_recent_rebuilds", Help: "Rebuilds of this node's damaged data in the last 24 hours.",
		}, func() float64 { return float64(c.RepairStats().RecentRebuilds) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "conclave_scrub_last_success_timestamp_seconds", Help: "When this node last completed a scrub; 0 before the first.",
		}, func() float64 { return float64(c.RepairStats().ScrubbedMS) / 1000 }),
	)
}
