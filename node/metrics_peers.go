package node

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/stats"
)

// peerMetrics has the Raft traffic with each other member, which is labeled with its ID as in etcd.
type peerMetrics struct{ cluster *cluster.Cluster }

var (
	etcdPeerSent      = etcdDesc("network_peer_sent_bytes_total", "Size of the Raft messages and snapshots sent to a member.", "To")
	etcdPeerReceived  = etcdDesc("network_peer_received_bytes_total", "Size of the Raft messages and snapshots received from a member.", "From")
	etcdPeerFailures  = etcdDesc("network_peer_sent_failures_total", "Failed attempts to connect or send to a member.", "To")
	etcdPeerRoundTrip = etcdDesc("network_peer_round_trip_time_seconds", "Round trip of heartbeats to a member, while this node leads a shard.", "To")
)

// Describe implements prometheus.Collector.
func (peerMetrics) Describe(descs chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{etcdPeerSent, etcdPeerReceived, etcdPeerFailures, etcdPeerRoundTrip} {
		descs <- desc
	}
}

// Collect implements prometheus.Collector.
func (m peerMetrics) Collect(metrics chan<- prometheus.Metric) {
	status, peers := m.cluster.Status(), m.cluster.Stats().Peers
	for _, member := range status.Members {
		peer := peers[member.GetName()]
		if peer == nil {
			continue
		}
		id := memberLabel(status.ClusterID, member.GetReplicaId())
		metrics <- prometheus.MustNewConstMetric(etcdPeerSent, prometheus.CounterValue, float64(peer.SentBytes.Load()), id)
		metrics <- prometheus.MustNewConstMetric(etcdPeerReceived, prometheus.CounterValue, float64(peer.ReceivedBytes.Load()), id)
		metrics <- prometheus.MustNewConstMetric(etcdPeerFailures, prometheus.CounterValue, float64(peer.Failures.Load()), id)
		metrics <- histogram(etcdPeerRoundTrip, &peer.RoundTrips, id)
	}
}

// memberLabel returns a member's ID as etcdctl prints it.
func memberLabel(clusterID, replicaID uint64) string {
	return strconv.FormatUint(cluster.MemberID(clusterID, replicaID), 16)
}

func histogram(desc *prometheus.Desc, durations *stats.Durations, labels ...string) prometheus.Metric {
	count, sum, buckets := durations.Seconds()
	return prometheus.MustNewConstHistogram(desc, count, sum, buckets, labels...)
}
