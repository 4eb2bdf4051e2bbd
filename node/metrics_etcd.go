package node

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclavehq/conclave/cluster"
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
	cluster.OnLogOperation(func(operation string, took time.Duration) {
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
	etcdSize      = etcdDesc("mvcc_db_total_size_in_bytes", "Size of the state of all shards on this node: compressed SSTables and memtables. The quota applies to it.")
	etcdInUse     = etcdDesc("mvcc_db_total_size_in_use_in_bytes", "Size of the state on this node's disk, excluding deleted records that defragmentation would reclaim.")
	etcdQuota     = etcdDesc("server_quota_backend_bytes", "Quota for the state on this node's disk. Without one, the size at which the disk reaches --min-free-space.")
	etcdVersion   = etcdDesc("server_version", "Version of the etcd API that is served.", "server_version")

	etcdClusterVersion = etcdDesc("cluster_version", "Version of the etcd API that the cluster serves.", "cluster_version")
	etcdID             = etcdDesc("server_id", "This node's member ID.", "server_id")
	etcdPending        = etcdDesc("server_proposals_pending", "Commands submitted through this node that have no outcome yet.")
	etcdFailed         = etcdDesc("server_proposals_failed_total", "Commands submitted through this node that ended without a result.")
	etcdApplies        = etcdDesc("disk_backend_commit_duration_seconds", "Time to apply a batch of log entries and commit it to the store. It includes write stalls, but no fsync.")
	etcdPuts           = etcdDesc("mvcc_put_total", "Puts that this node has applied.")
	etcdDeletes        = etcdDesc("mvcc_delete_total", "Deletes that this node has applied.")
	etcdRanges         = etcdDesc("mvcc_range_total", "Reads of keys that this node has executed.")
	etcdKeys           = etcdDesc("debugging_mvcc_keys_total", "Number of keys, as counted in the background after the previous scrape.")
	etcdTxns           = etcdDesc("mvcc_txn_total", "Transactions that this node has executed.")
)

// Describe implements prometheus.Collector.
func (m etcdMetrics) Describe(descs chan<- *prometheus.Desc) {
	m.syncs.Describe(descs)
	for _, desc := range []*prometheus.Desc{
		etcdHasLeader, etcdIsLeader, etcdIsLearner, etcdChanges, etcdApplied, etcdCommitted, etcdSize, etcdInUse, etcdQuota, etcdVersion,
		etcdClusterVersion, etcdID, etcdPending, etcdFailed, etcdApplies, etcdPuts, etcdDeletes, etcdRanges, etcdTxns, etcdKeys,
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
	is(etcdClusterVersion, prometheus.GaugeValue, 1, etcd.MinorVersion)
	is(etcdID, prometheus.GaugeValue, 1, memberLabel(status.ClusterID, status.ReplicaID))
	if quota, ok := m.quota(size); ok {
		is(etcdQuota, prometheus.GaugeValue, float64(quota))
	}
	counters := m.node.cluster.Stats()
	is(etcdPending, prometheus.GaugeValue, float64(counters.Proposals.Pending.Load()))
	is(etcdFailed, prometheus.CounterValue, float64(counters.Proposals.Failed.Load()))
	metrics <- histogram(etcdApplies, counters.Applies)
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
		if s.Remote {
			return // the rest describes a replica
		}
		is(etcdChanges, prometheus.CounterValue, float64(s.Elections))
		is(etcdApplied, prometheus.GaugeValue, float64(s.Applied))
		is(etcdCommitted, prometheus.GaugeValue, float64(s.Committed))
	}
	if keys, known := m.node.keys.Count(where); known {
		is(etcdKeys, prometheus.GaugeValue, float64(keys))
	}
	if operations := counters.Operations[where.Shard]; operations != nil {
		is(etcdPuts, prometheus.CounterValue, float64(operations.Puts.Load()))
		is(etcdDeletes, prometheus.CounterValue, float64(operations.Deletes.Load()))
		is(etcdRanges, prometheus.CounterValue, float64(operations.Ranges.Load()))
		is(etcdTxns, prometheus.CounterValue, float64(operations.Txns.Load()))
	}
}

// quota returns the size of the state from which writes are rejected, given its current size.
func (m etcdMetrics) quota(size int64) (bytes int64, ok bool) {
	if m.settings.QuotaBackendBytes > 0 {
		return m.settings.QuotaBackendBytes, true
	}
	space := m.node.cluster.DiskSpace()
	return max(1, size+max(0, space.Free-space.Least)), space.Least > 0
}
