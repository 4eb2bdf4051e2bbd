package node

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclavehq/conclave/cluster/logfile"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/rpc/etcd"
)

// etcdMetrics are the main metrics of etcd under its names, so that its dashboards and alerts
// go on working. They are about the shard of the namespace that its clients see.
type etcdMetrics struct {
	node     *Node
	settings *config.Server
	// syncs is how long the Raft log takes to become durable.
	syncs prometheus.Histogram
}

func newEtcdMetrics(n *Node, s *config.Server) etcdMetrics {
	m := etcdMetrics{n, s, prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "etcd_disk_wal_fsync_duration_seconds", Help: "Latency of Raft log fsyncs.",
		Buckets: prometheus.ExponentialBuckets(0.001, 2, 14),
	})}
	logfile.OnDone(func(operation string, took time.Duration) {
		if operation != "write" {
			m.syncs.Observe(took.Seconds())
		}
	})
	return m
}

// etcdDesc describes a metric that is read when it is collected.
func etcdDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("etcd_"+name, help, labels, nil)
}

var (
	etcdHasLeader = etcdDesc("server_has_leader", "1 if the cluster has a leader known to this node.")
	etcdIsLeader  = etcdDesc("server_is_leader", "1 if this node is the leader.")
	etcdIsLearner = etcdDesc("server_is_learner", "1 if this node is a learner.")
	etcdChanges   = etcdDesc("server_leader_changes_seen_total", "Leader changes that this node has seen.")
	etcdApplied   = etcdDesc("server_proposals_applied_total", "Index of the last log entry that this node has applied.")
	etcdCommitted = etcdDesc("server_proposals_committed_total", "Index of the last log entry that this node knows to be committed.")
	etcdSize      = etcdDesc("mvcc_db_total_size_in_bytes", "Size of the state on this node's disk.")
	etcdInUse     = etcdDesc("mvcc_db_total_size_in_use_in_bytes", "Size of the state on this node's disk, excluding deleted records that defragmentation would reclaim.")
	etcdQuota     = etcdDesc("server_quota_backend_bytes", "Quota for the state on this node's disk, if one is set.")
	etcdVersion   = etcdDesc("server_version", "Version of the etcd API that is served.", "server_version")
)

// Describe implements prometheus.Collector.
func (m etcdMetrics) Describe(descs chan<- *prometheus.Desc) {
	m.syncs.Describe(descs)
	for _, desc := range []*prometheus.Desc{
		etcdHasLeader, etcdIsLeader, etcdIsLearner, etcdChanges, etcdApplied, etcdCommitted, etcdSize, etcdInUse, etcdQuota, etcdVersion,
	} {
		descs <- desc
	}
}

// Collect implements prometheus.Collector.
func (m etcdMetrics) Collect(metrics chan<- prometheus.Metric) {
	m.syncs.Collect(metrics)
	is := func(desc *prometheus.Desc, kind prometheus.ValueType, value float64, labels ...string) {
		metrics <- prometheus.MustNewConstMetric(desc, kind, value, labels...)
	}
	status := m.node.cluster.Status()
	is(etcdIsLearner, prometheus.GaugeValue, truth(status.IsLearner()))
	size := m.node.cluster.StateBytes()
	is(etcdSize, prometheus.GaugeValue, float64(size))
	is(etcdInUse, prometheus.GaugeValue, float64(max(0, size-m.node.cluster.DeletedBytes())))
	is(etcdVersion, prometheus.GaugeValue, 1, etcd.Version)
	if m.settings.QuotaBackendBytes > 0 {
		is(etcdQuota, prometheus.GaugeValue, float64(m.settings.QuotaBackendBytes))
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	where, err := m.node.cluster.Namespace(ctx, m.settings.EtcdNamespace)
	if err != nil {
		is(etcdHasLeader, prometheus.GaugeValue, 0)
		return
	}
	for _, s := range status.Shards {
		if s.Shard != where.Shard {
			continue
		}
		is(etcdHasLeader, prometheus.GaugeValue, truth(s.Leader != ""))
		is(etcdIsLeader, prometheus.GaugeValue, truth(s.IsLeader))
		is(etcdChanges, prometheus.CounterValue, float64(s.Elections))
		is(etcdApplied, prometheus.GaugeValue, float64(s.Applied))
		is(etcdCommitted, prometheus.GaugeValue, float64(s.Applied))
	}
}
