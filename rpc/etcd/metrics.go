package etcd

import (
	"errors"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/conclavehq/conclave/internal/net/wire"
)

// metrics count the calls of etcd's API under etcd's names, on both ports and in all protocols.
type metrics struct {
	started, handled *prometheus.CounterVec
	seconds          *prometheus.HistogramVec
	received, sent   prometheus.Counter
	// methods is indexed by the full method name, and does not change after addMethods.
	methods map[string]*methodMetrics
}

// methodMetrics has the series of one method, so that a call need not look them up.
type methodMetrics struct {
	started, succeeded prometheus.Counter
	handled            *prometheus.CounterVec // by code
	// seconds is nil for streams and waits, whose duration is up to other clients.
	seconds prometheus.ObserverVec
}

func newMetrics() *metrics {
	labels := func(more ...string) []string {
		return append([]string{"grpc_type", "grpc_service", "grpc_method"}, more...)
	}
	return &metrics{
		started: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "grpc_server_started_total", Help: "Calls of etcd's API that have started.",
		}, labels()),
		handled: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "grpc_server_handled_total", Help: "Calls of etcd's API that have ended, by code.",
		}, labels("grpc_code")),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "grpc_server_handling_seconds", Help: "Duration of unary calls of etcd's API, except Lock and Campaign.",
			Buckets: append([]float64{.001, .0025}, prometheus.DefBuckets...),
		}, labels()),
		received: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "etcd_network_client_grpc_received_bytes_total", Help: "Size of the protobuf messages received from etcd clients.",
		}),
		sent: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "etcd_network_client_grpc_sent_bytes_total", Help: "Size of the protobuf messages sent to etcd clients.",
		}),
		methods: make(map[string]*methodMetrics),
	}
}

// Collectors returns the metrics of the calls, for the caller to register.
func (s *Server) Collectors() []prometheus.Collector {
	m := s.metrics
	return []prometheus.Collector{m.started, m.handled, m.seconds, m.received, m.sent}
}

// addMethods creates the series of a service.
func (m *metrics) addMethods(service string, methods []grpc.MethodInfo) {
	for _, method := range methods {
		name := strings.Join([]string{"", service, method.Name}, "/")
		labels := prometheus.Labels{"grpc_type": callType(method), "grpc_service": service, "grpc_method": method.Name}
		one := &methodMetrics{started: m.started.With(labels), handled: m.handled.MustCurryWith(labels)}
		one.succeeded = one.handled.WithLabelValues(codes.OK.String())
		one.handled.WithLabelValues(codes.Unavailable.String()) // so that a sum of failures is 0 instead of absent
		if callType(method) == "unary" && !slices.Contains(waitingCalls, name) {
			one.seconds = m.seconds.MustCurryWith(labels)
		}
		m.methods[name] = one
	}
}

func callType(method grpc.MethodInfo) string {
	switch {
	case method.IsClientStream && method.IsServerStream:
		return "bidi_stream"
	case method.IsClientStream:
		return "client_stream"
	case method.IsServerStream:
		return "server_stream"
	}
	return "unary"
}

// countedCall is a call in progress. The zero value is one that does not count.
type countedCall struct {
	method *methodMetrics
	began  time.Time
}

// begin counts the start of a call, unless it is not one of etcd's.
func (m *metrics) begin(fullMethod string) countedCall {
	method := m.methods[fullMethod]
	if method == nil {
		return countedCall{}
	}
	method.started.Inc()
	return countedCall{method: method, began: time.Now()}
}

// end counts the end of a call with a gRPC or Connect error. It is meant to be deferred.
func (c countedCall) end(err *error) {
	if c.method == nil {
		return
	}
	if *err == nil {
		c.method.succeeded.Inc()
	} else {
		c.method.handled.WithLabelValues(codeOf(*err).String()).Inc()
	}
	if c.method.seconds != nil {
		c.method.seconds.WithLabelValues().Observe(time.Since(c.began).Seconds())
	}
}

// codeOf returns the code that a client receives for an error.
func codeOf(err error) codes.Code {
	if s, ok := status.FromError(err); ok {
		return s.Code()
	}
	if told, ok := errors.AsType[*connect.Error](err); ok {
		return codes.Code(told.Code())
	}
	return status.FromContextError(err).Code()
}

// countingCodec is Connect's codec for protobuf, and counts the bytes.
type countingCodec struct {
	wire.Binary
	metrics *metrics
}

// Marshal encodes a message.
func (c countingCodec) Marshal(message any) ([]byte, error) { return c.MarshalAppend(nil, message) }

// MarshalAppend appends an encoded message to dst.
func (c countingCodec) MarshalAppend(dst []byte, message any) ([]byte, error) {
	out, err := c.Binary.MarshalAppend(dst, message)
	if err == nil {
		c.metrics.sent.Add(float64(len(out) - len(dst)))
	}
	return out, err
}

// Unmarshal decodes a message.
func (c countingCodec) Unmarshal(data []byte, message any) error {
	c.metrics.received.Add(float64(len(data)))
	return c.Binary.Unmarshal(data, message)
}
