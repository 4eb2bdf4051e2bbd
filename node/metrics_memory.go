package node

import "github.com/prometheus/client_golang/prometheus"

// registerMemory adds the metrics of the memory budget.
func registerMemory(registry *prometheus.Registry, n *Node) {
	limit := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "conclave_memory_limit_bytes", Help: "The node's memory limit (--memory-limit) and its source; 0 if none is known.",
	}, []string{"source"})
	limit.WithLabelValues(string(n.buffers.budget.Limit.Source)).Set(float64(n.buffers.budget.Limit.Bytes))
	parts := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "conclave_memory_budget_bytes", Help: "Maximum size of each part of the memory budget. Per node: tables (block cache and memtables), recent_records, state (0 without a limit) and gc_headroom. The others are per instance.",
	}, []string{"part"})
	for part, bytes := range n.buffers.parts() {
		parts.WithLabelValues(part).Set(float64(bytes))
	}
	state := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "conclave_memory_state_bytes", Help: "Estimated size of the state that must stay in memory, such as jobs, sessions and locks.",
	}, func() float64 { return float64(n.cluster.StateMemory()) })
	registry.MustRegister(limit, parts, state)
}
