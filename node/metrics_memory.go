package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/net/budget"
)

// registerMemory adds the metrics of the memory budget.
func registerMemory(registry *prometheus.Registry, n *Node) {
	limit := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "conclave_memory_limit_bytes", Help: "The node's memory limit (--memory-limit) and its source; 0 if none is known.",
	}, []string{"source"})
	limit.WithLabelValues(string(n.buffers.budget.Limit.Source)).Set(float64(n.buffers.budget.Limit.Bytes))
	parts := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "conclave_memory_budget_bytes", Help: "Maximum size of each part of the memory budget. Per node: tables (block cache and memtables), recent_records, state and clients (both 0 without a limit), and gc_headroom. The others are per instance.",
	}, []string{"part"})
	for part, bytes := range n.buffers.parts() {
		parts.WithLabelValues(part).Set(float64(bytes))
	}
	state := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "conclave_memory_state_bytes", Help: "Estimated size of the state that must stay in memory, such as jobs, sessions and locks.",
	}, func() float64 { return float64(n.cluster.StateMemory()) })
	registry.MustRegister(limit, parts, state, clientMemory{n.clients})
}

var clientMemoryDesc = prometheus.NewDesc("conclave_memory_clients_bytes",
	"Estimated memory that clients take: open (connections, streams and waits), calls, and messages (large requests and responses in transit).",
	[]string{"kind"}, nil)

// clientMemory collects the use of the budget for clients.
type clientMemory struct{ budget *budget.Node }

func (clientMemory) Describe(to chan<- *prometheus.Desc) { to <- clientMemoryDesc }

func (c clientMemory) Collect(to chan<- prometheus.Metric) {
	open, calls, messages := c.budget.Used()
	for kind, bytes := range map[string]int64{"open": open, "calls": calls, "messages": messages} {
		to <- prometheus.MustNewConstMetric(clientMemoryDesc, prometheus.GaugeValue, float64(bytes), kind)
	}
}

// largestSeries is the number of series of largestMemory.
const largestSeries = 10

var largestMemoryDesc = prometheus.NewDesc("conclave_memory_state_largest_bytes",
	"The ten largest parts of conclave_memory_state_bytes, by namespace and kind of record. The cluster's own records, and those that the caller may not see, have no namespace.",
	[]string{"namespace", "kind"}, nil)

// largestMemory collects what takes the most of the in-memory state.
type largestMemory struct {
	cluster *cluster.Cluster
	sees    func(namespace uint32) bool
}

func (largestMemory) Describe(to chan<- *prometheus.Desc) { to <- largestMemoryDesc }

func (l largestMemory) Collect(to chan<- prometheus.Metric) {
	sums := make(map[[2]string]int64) // namespaces that are being deleted have no name either
	for _, use := range l.cluster.MostMemory(largestSeries) {
		namespace := use.GetNamespace()
		if !l.sees(use.GetNamespaceId()) {
			namespace = ""
		}
		sums[[2]string{namespace, use.GetKind()}] += use.GetBytes()
	}
	for labels, bytes := range sums {
		to <- prometheus.MustNewConstMetric(largestMemoryDesc, prometheus.GaugeValue, float64(bytes), labels[:]...)
	}
}
