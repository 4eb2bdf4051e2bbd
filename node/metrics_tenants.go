package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclavehq/conclave/cluster"
)

var (
	usedBytesDesc = namespaceDesc("namespace_used_bytes", "Estimated size of the namespace on this node.")
	maxBytesDesc  = namespaceDesc("namespace_max_bytes", "The size quota (--max-size).")
	maxWritesDesc = namespaceDesc("namespace_max_writes_per_second", "The write quota (--max-writes).")
	overQuotaDesc = namespaceDesc("namespace_rejected_total", "Writes that this node rejected as the leader, by quota: size or writes.", "quota")
)

// tenantMetrics exports the namespaces that have a limit or their own shard, and that the caller sees.
type tenantMetrics struct {
	tenants []cluster.TenantStats
	sees    func(namespace uint32) bool
}

// Describe implements prometheus.Collector. It describes nothing, because each scrape has its own collector.
func (tenantMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m tenantMetrics) Collect(metrics chan<- prometheus.Metric) {
	for _, t := range m.tenants {
		if !m.sees(t.ID) {
			continue
		}
		s := series{metrics, []string{t.Name}}
		if t.Measured {
			s.gauge(usedBytesDesc, t.UsedBytes)
		}
		if t.MaxBytes > 0 {
			s.gauge(maxBytesDesc, t.MaxBytes)
			s.counter(overQuotaDesc, t.RejectedBySize, "size")
		}
		if t.MaxWrites > 0 {
			s.gauge(maxWritesDesc, t.MaxWrites)
			s.counter(overQuotaDesc, t.RejectedByWrites, "writes")
		}
	}
}
