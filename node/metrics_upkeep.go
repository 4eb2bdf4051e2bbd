package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/security/oidc"
	"github.com/conclavehq/conclave/internal/security/secure"
	"github.com/conclavehq/conclave/internal/stats"
)

// upkeepMetrics show when certificates must be renewed, and when the last backup was made.
type upkeepMetrics struct {
	// ports has the TLS of each type of port, or nil.
	ports   map[string]*secure.Port
	backups *stats.Backups
}

var (
	certificateDesc = prometheus.NewDesc("conclave_certificate_expires_seconds",
		"Seconds until the node's certificate expires, by port: clients or peers.", []string{"port"}, nil)
	caDesc = prometheus.NewDesc("conclave_ca_expires_seconds",
		"Seconds until the CA of the node's certificate expires, by port: clients or peers. If the trusted file lacks that CA, until its last one expires.", []string{"port"}, nil)
	backupDesc = prometheus.NewDesc("conclave_backup_last_success_timestamp_seconds",
		"When the newest backup that a client confirmed to this node was taken, by scope: cluster or namespace. Absent if there is none.", []string{"scope"}, nil)
	overdueDesc = prometheus.NewDesc("conclave_backup_overdue_timestamp_seconds",
		"When the cluster backup that was last confirmed to this node is too old for its period. Absent if there is none.", nil, nil)
)

// Describe implements prometheus.Collector.
func (upkeepMetrics) Describe(descs chan<- *prometheus.Desc) {
	descs <- certificateDesc
	descs <- caDesc
	descs <- backupDesc
	descs <- overdueDesc
}

// Collect implements prometheus.Collector.
func (m upkeepMetrics) Collect(metrics chan<- prometheus.Metric) {
	for kind, port := range m.ports {
		if port == nil {
			continue
		}
		metrics <- prometheus.MustNewConstMetric(certificateDesc, prometheus.GaugeValue, time.Until(port.Expires()).Seconds(), kind)
		if end := port.CAExpires(); !end.IsZero() {
			metrics <- prometheus.MustNewConstMetric(caDesc, prometheus.GaugeValue, time.Until(end).Seconds(), kind)
		}
	}
	for scope, at := range map[string]int64{"cluster": m.backups.Cluster.Load(), "namespace": m.backups.Namespace.Load()} {
		if at != 0 {
			metrics <- prometheus.MustNewConstMetric(backupDesc, prometheus.GaugeValue, float64(at), scope)
		}
	}
	if at := m.backups.Overdue.Load(); at != 0 {
		metrics <- prometheus.MustNewConstMetric(overdueDesc, prometheus.GaugeValue, float64(at))
	}
}

// clientMetrics show when the certificates of users must be renewed.
type clientMetrics struct {
	certificates []secure.ClientUse
	sees         func(user string) bool
}

var (
	clientExpiresDesc = prometheus.NewDesc("conclave_client_certificate_expires_seconds",
		"Seconds until the most urgent certificate that a user has on any node expires.", []string{"user"}, nil)
	clientDueDesc = prometheus.NewDesc("conclave_client_certificate_renewal_due",
		"1 if that certificate should have been renewed by now.", []string{"user"}, nil)
)

// Describe implements prometheus.Collector.
func (clientMetrics) Describe(descs chan<- *prometheus.Desc) {
	descs <- clientExpiresDesc
	descs <- clientDueDesc
}

// Collect implements prometheus.Collector.
func (m clientMetrics) Collect(metrics chan<- prometheus.Metric) {
	shown := make(map[string]bool)
	for _, use := range m.certificates {
		if !m.sees(use.User) {
			use.User = "" // the most urgent one stands for all hidden users
		}
		if !shown[use.User] {
			shown[use.User] = true
			metrics <- prometheus.MustNewConstMetric(clientExpiresDesc, prometheus.GaugeValue, time.Until(use.Expires).Seconds(), use.User)
			metrics <- prometheus.MustNewConstMetric(clientDueDesc, prometheus.GaugeValue, truth(use.Due), use.User)
		}
	}
}

// clockMetric shows whether the node's clock must be corrected.
func clockMetric(c *cluster.Cluster) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "conclave_clock_offset_seconds",
		Help: "How far the node's clock is ahead of the cluster time; negative if it is behind.",
	}, func() float64 { return c.ClockOffset().Seconds() })
}

// issuerMetrics show whether the node can fetch the keys of its OIDC issuers.
type issuerMetrics struct{ issuers oidc.Issuers }

var issuerKeysDesc = prometheus.NewDesc("conclave_auth_issuer_keys_age_seconds",
	"Seconds since the node last fetched the signing keys of an issuer or, before the first fetch, since it started.", []string{"issuer"}, nil)

// Describe implements prometheus.Collector.
func (issuerMetrics) Describe(descs chan<- *prometheus.Desc) { descs <- issuerKeysDesc }

// Collect implements prometheus.Collector.
func (m issuerMetrics) Collect(metrics chan<- prometheus.Metric) {
	for _, issuer := range m.issuers {
		metrics <- prometheus.MustNewConstMetric(issuerKeysDesc, prometheus.GaugeValue, issuer.KeysAge().Seconds(), issuer.Name())
	}
}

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
