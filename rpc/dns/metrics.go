package dns

import (
	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"
)

// rcodes are the response codes that the server sends.
var rcodes = map[int]string{
	dns.RcodeSuccess: "NOERROR", dns.RcodeFormatError: "FORMERR", dns.RcodeServerFailure: "SERVFAIL", dns.RcodeNameError: "NXDOMAIN",
	dns.RcodeNotImplemented: "NOTIMP", dns.RcodeRefused: "REFUSED", dns.RcodeBadVers: "BADVERS",
}

// metrics has the counters. No label has text from a query.
type metrics struct {
	responses                 *prometheus.CounterVec
	byRcode                   map[int]prometheus.Counter
	truncated, dropped, reads prometheus.Counter
}

func newMetrics() *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m := &metrics{
		responses: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "conclave_dns_responses_total", Help: "DNS responses."}, []string{"rcode"}),
		byRcode:   make(map[int]prometheus.Counter),
		truncated: counter("conclave_dns_truncated_total", "DNS responses that lack records because of their size limit."),
		dropped:   counter("conclave_dns_dropped_total", "DNS packets that got no response."),
		reads:     counter("conclave_dns_cache_misses_total", "Reads of a service that was not in the DNS cache."),
	}
	for rcode, name := range rcodes {
		m.byRcode[rcode] = m.responses.WithLabelValues(name)
	}
	return m
}

func (m *metrics) count(response *dns.Msg) {
	m.byRcode[response.Rcode].Inc()
	if response.Truncated {
		m.truncated.Inc()
	}
}

// Collectors returns the server's metrics. Call it after Attach.
func (s *Server) Collectors() []prometheus.Collector {
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	m, src := s.metrics, s.source.Load()
	return []prometheus.Collector{
		m.responses, m.truncated, m.dropped, m.reads,
		gauge("conclave_dns_state_age_seconds", "Time since a quorum confirmed the state that DNS serves, or since the start.", func() float64 {
			return src.freshness.oldest().Seconds()
		}),
		gauge("conclave_dns_cache_bytes", "Estimated size of the services in the DNS cache.", func() float64 {
			bytes, _ := src.cache.totals()
			return float64(bytes)
		}),
		gauge("conclave_dns_skipped_instances", "Usable instances of cached services that DNS cannot publish.", func() float64 {
			_, skipped := src.cache.totals()
			return float64(skipped)
		}),
		gauge("conclave_dns_connections", "Open DNS connections over TCP.", func() float64 { return float64(s.conns.Len()) }),
	}
}
