package node

import (
	"math"
	"net/http"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/conclavehq/conclave/cluster"
)

// newRegistry makes a registry for the node, with the metrics of the process and the
// shards.
func newRegistry(n *Node) *prometheus.Registry {
	c, d := n.cluster, n.limiter
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		shardMetrics{c},
		placementMetrics{c.Governor().Placement, c.Status},
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "conclave_client_connections", Help: "Open client connections.",
		}, func() float64 { return float64(d.Open()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "conclave_client_connections_refused_total", Help: "Client connections beyond the connection limit or the memory for clients, which serve only renewals and releases.",
		}, func() float64 { return float64(d.Rejected()) }),
	)
	registerMemory(registry, n)
	registerRepair(registry, c)
	return registry
}

// metricsHandler serves the registry, and the recipes' metrics with the names that the caller may see.
func (n *Node) metricsHandler(registry *prometheus.Registry) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sees, seesUser := n.rights.SeesMetrics(r.Context()), n.rights.SeesUsers(r.Context())
		if n.isStranger(r) {
			sees, seesUser = func(uint32) bool { return false }, func(string) bool { return false }
		}
		recipes := prometheus.NewRegistry()
		recipes.MustRegister(recipeMetrics{n.sampler.Latest().Restrict(sees)}, tenantMetrics{n.cluster.TenantStats(), sees})
		recipes.MustRegister(clientMetrics{n.cluster.ClientCertificates(), seesUser}, largestMemory{n.cluster, sees})
		promhttp.HandlerFor(prometheus.Gatherers{registry, recipes}, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	})
}

// shardMetrics reads the state of the shards and the disk when it is collected.
type shardMetrics struct {
	cluster *cluster.Cluster
}

var (
	appliedDesc = prometheus.NewDesc("conclave_shard_applied_index",
		"Index of the last log entry applied by this node's replica.", []string{"shard"}, nil)
	termDesc = prometheus.NewDesc("conclave_shard_term",
		"Current Raft term of the shard on this node.", []string{"shard"}, nil)
	leadsDesc = prometheus.NewDesc("conclave_shard_is_leader",
		"1 if this node is the leader of the shard.", []string{"shard"}, nil)
	hasLeaderDesc = prometheus.NewDesc("conclave_shard_has_leader",
		"1 if the shard has a leader known to this node, even without a replica of it.", []string{"shard"}, nil)
	diskFreeDesc = prometheus.NewDesc("conclave_disk_free_bytes",
		"Free bytes on the data directory's disk, minus buffered writes. Absent with --min-free-space 0.", nil, nil)
	diskLeastDesc = prometheus.NewDesc("conclave_disk_least_bytes",
		"Minimum free disk space in bytes (--min-free-space). Absent if 0.", nil, nil)
	unwellDesc = prometheus.NewDesc("conclave_member_unwell",
		"1 for each reachable node that is slow (slow_disk, slow_cpu, slow_network), has stepped aside (stale, low_disk) or cannot confirm that it is current (unconfirmed). Absent for the others.",
		[]string{"member", "condition"}, nil)
	lagDesc = prometheus.NewDesc("conclave_learner_lag_seconds",
		"A learner has every write that was acknowledged before this age. +Inf if that is unknown. Absent on voters.", nil, nil)
	noSpaceDesc = prometheus.NewDesc("conclave_no_space",
		"1 for each node that is low on disk space or over its quota; its shards reject writes that grow their state.", []string{"member"}, nil)
	noMemoryDesc = prometheus.NewDesc("conclave_no_memory",
		"1 for each node whose in-memory state is at its limit; its shards reject writes that add to it.", []string{"member"}, nil)
	keysDesc = prometheus.NewDesc("conclave_keys_bytes",
		"Size of all keys on this node's disk, without their history.", nil, nil)
	historyDesc = prometheus.NewDesc("conclave_history_bytes",
		"On-disk size of the key history on this node (--auto-compaction-retention).", nil, nil)
	successorDesc = prometheus.NewDesc("conclave_has_successor",
		"1 if --force-new-cluster created a second cluster from this one (split brain).", nil, nil)
	conflictsDesc = prometheus.NewDesc("conclave_peer_conflicts",
		"Running peers that belong to another cluster, have different data or reject this node.", nil, nil)
)

// Describe sends the descriptions of all metrics.
func (m shardMetrics) Describe(descs chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{appliedDesc, termDesc, leadsDesc, hasLeaderDesc, diskFreeDesc, diskLeastDesc, unwellDesc, lagDesc, noSpaceDesc, noMemoryDesc, successorDesc, conflictsDesc, keysDesc, historyDesc} {
		descs <- desc
	}
}

// Collect sends the current values.
func (m shardMetrics) Collect(metrics chan<- prometheus.Metric) {
	status := m.cluster.Status()
	if space := m.cluster.DiskSpace(); space.Least > 0 {
		metrics <- prometheus.MustNewConstMetric(diskFreeDesc, prometheus.GaugeValue, float64(space.Free))
		metrics <- prometheus.MustNewConstMetric(diskLeastDesc, prometheus.GaugeValue, float64(space.Least))
	}
	metrics <- prometheus.MustNewConstMetric(successorDesc, prometheus.GaugeValue, truth(status.Successor != 0))
	metrics <- prometheus.MustNewConstMetric(conflictsDesc, prometheus.GaugeValue, float64(len(status.Conflicts)))
	metrics <- prometheus.MustNewConstMetric(keysDesc, prometheus.GaugeValue, float64(status.Keys))
	metrics <- prometheus.MustNewConstMetric(historyDesc, prometheus.GaugeValue, float64(status.History))
	for member, condition := range m.cluster.Conditions() {
		metrics <- prometheus.MustNewConstMetric(unwellDesc, prometheus.GaugeValue, 1, member, string(condition))
	}
	for _, node := range status.Members {
		if node.GetName() == status.Name && node.GetLearner() {
			seconds := math.Inf(1)
			if lag, known := m.cluster.Lag(); known {
				seconds = lag.Seconds()
			}
			metrics <- prometheus.MustNewConstMetric(lagDesc, prometheus.GaugeValue, seconds)
		}
		short := slices.Contains(status.NoSpace, node.GetName())
		metrics <- prometheus.MustNewConstMetric(noSpaceDesc, prometheus.GaugeValue, truth(short), node.GetName())
		full := slices.Contains(status.NoMemory, node.GetName())
		metrics <- prometheus.MustNewConstMetric(noMemoryDesc, prometheus.GaugeValue, truth(full), node.GetName())
	}
	for _, s := range status.Shards {
		shard := strconv.FormatUint(s.Shard, 10)
		gauge := func(desc *prometheus.Desc, value float64) {
			metrics <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, shard)
		}
		gauge(hasLeaderDesc, truth(s.Leader != "")) // also of remote shards, whose nodes may all be down
		if !s.Remote {
			gauge(appliedDesc, float64(s.Applied))
			gauge(termDesc, float64(s.Term))
			gauge(leadsDesc, truth(s.IsLeader))
		}
	}
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
