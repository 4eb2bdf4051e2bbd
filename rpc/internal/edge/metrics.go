package edge

import (
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
)

// metrics count calls. Labels are procedures and codes, so their number is bounded and
// they reveal no names or keys.
type metrics struct {
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	streams  *prometheus.GaugeVec
	waits    prometheus.Gauge
}

func newMetrics(registry prometheus.Registerer) *metrics {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "conclave_rpc_requests_total",
			Help: "Completed calls, by procedure and code.",
		}, []string{"procedure", "code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "conclave_rpc_duration_seconds",
			Help: "Duration of unary calls, including blocking time.",
			Buckets: []float64{
				.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 60, 600,
			},
		}, []string{"procedure"}),
		streams: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "conclave_rpc_open_streams",
			Help: "Open streams, by procedure.",
		}, []string{"procedure"}),
		waits: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "conclave_rpc_open_waits",
			Help: "Calls currently blocked in a wait queue or waiting for events.",
		}),
	}
	if registry != nil {
		registry.MustRegister(m.requests, m.seconds, m.streams, m.waits)
	}
	return m
}

// Answered counts a unary call that ended with a code.
func (e *Edge) Answered(procedure string, began time.Time, code string) {
	e.metrics.requests.WithLabelValues(procedure, code).Inc()
	e.metrics.seconds.WithLabelValues(procedure).Observe(time.Since(began).Seconds())
}

// Succeeded returns a function that counts successful calls of a procedure, without
// looking up its metrics each time.
func (e *Edge) Succeeded(procedure string) func(began time.Time) {
	requests := e.metrics.requests.WithLabelValues(procedure, codeName(nil))
	seconds := e.metrics.seconds.WithLabelValues(procedure)
	return func(began time.Time) {
		requests.Inc()
		seconds.Observe(time.Since(began).Seconds())
	}
}

// StreamBegan counts a stream, and returns a function to call when it ends.
func (e *Edge) StreamBegan(procedure string) func(error) {
	open := e.metrics.streams.WithLabelValues(procedure)
	open.Inc()
	return func(err error) {
		open.Dec()
		e.metrics.requests.WithLabelValues(procedure, codeName(err)).Inc()
	}
}

func codeName(err error) string {
	if err == nil {
		return "ok"
	}
	return connect.CodeOf(err).String()
}
