package otel_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/conclavehq/conclave/conclavetest"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/otel"
)

func TestJobContinuesItsProducersTrace(t *testing.T) {
	spans, reader := tracetest.NewSpanRecorder(), metric.NewManualReader()
	traces := trace.NewTracerProvider(trace.WithSpanProcessor(spans))
	c := conclavetest.Start(t).Client(t, conclave.WithObserver(otel.Observer(traces, metric.NewMeterProvider(metric.WithReader(reader)))))
	s, err := c.NewSession(t.Context())
	testkit.Must(t, err)

	request, span := traces.Tracer("test").Start(t.Context(), "request")
	_, err = c.Queue("q").Enqueue(request, nil)
	testkit.Must(t, err)
	main, _ := traces.Tracer("test").Start(t.Context(), "main")
	main, stop := context.WithCancel(main)
	defer stop()
	testkit.Must(t, s.Worker("q").Work(main, 1, func(ctx context.Context, _ *conclave.Job) error {
		defer stop()
		return s.Mutex("order/7").Do(ctx, func(context.Context, *conclave.Hold) error { return nil })
	}))

	var names []string
	for _, ended := range spans.Ended() {
		if names = append(names, ended.Name()); ended.SpanContext().TraceID() != span.SpanContext().TraceID() {
			t.Errorf("%s is in another trace", ended.Name())
		}
	}
	if want := []string{"conclave.job.send", "conclave.lock.wait", "conclave.block", "conclave.job"}; !slices.Equal(names, want) {
		t.Errorf("the spans are %q, want %q", names, want)
	}

	var collected metricdata.ResourceMetrics
	testkit.Must(t, reader.Collect(t.Context(), &collected))
	outcomes := map[string]string{
		"conclave.job.send": "ok", "conclave.lock.wait": "granted", "conclave.block": "ok", "conclave.job": "done", "conclave.job.delay": "",
	}
	for _, m := range collected.ScopeMetrics[0].Metrics {
		point := m.Data.(metricdata.Histogram[float64]).DataPoints[0]
		if outcome, _ := point.Attributes.Value("outcome"); point.Count != 1 || outcome.AsString() != outcomes[m.Name] || point.Attributes.HasValue("name") {
			t.Errorf("%s is %+v", m.Name, point)
		}
		delete(outcomes, m.Name)
	}
	if len(outcomes) > 0 {
		t.Errorf("metrics are missing: %v", outcomes)
	}
}

func TestDelayCountsFromWhenAJobBecameReady(t *testing.T) {
	reader := metric.NewManualReader()
	c := conclavetest.Start(t).Client(t, conclave.WithObserver(otel.Observer(trace.NewTracerProvider(), metric.NewMeterProvider(metric.WithReader(reader)))))
	s, err := c.NewSession(t.Context())
	testkit.Must(t, err)
	began := time.Now()
	_, err = c.Queue("q").Enqueue(t.Context(), nil, conclave.WithDelay(400*time.Millisecond))
	testkit.Must(t, err)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	testkit.Must(t, s.Worker("q").Work(ctx, 1, func(context.Context, *conclave.Job) error { stop(); return nil }))

	var collected metricdata.ResourceMetrics
	testkit.Must(t, reader.Collect(t.Context(), &collected))
	all := collected.ScopeMetrics[0].Metrics
	delay := all[slices.IndexFunc(all, func(m metricdata.Metrics) bool { return m.Name == "conclave.job.delay" })]
	if point := delay.Data.(metricdata.Histogram[float64]).DataPoints[0]; point.Count != 1 || point.Sum > time.Since(began).Seconds()-0.3 {
		t.Errorf("the delay is %+v", point)
	}
}

// The application may shut OpenTelemetry down after any of these calls.
func TestTermIsReportedBeforeItsEndReturns(t *testing.T) {
	server := conclavetest.Start(t)
	for name, end := range map[string]func(*conclave.Client, *conclave.Session, *conclave.Term) error{
		"resign": func(_ *conclave.Client, _ *conclave.Session, term *conclave.Term) error {
			return term.Resign(t.Context())
		},
		"session": func(_ *conclave.Client, s *conclave.Session, _ *conclave.Term) error { return s.Close(t.Context()) },
		"client":  func(c *conclave.Client, _ *conclave.Session, _ *conclave.Term) error { return c.Close() },
	} {
		var reported atomic.Bool
		other := server.Client(t)
		c := server.Client(t, conclave.WithObserver(func(ctx context.Context, op conclave.Operation) (context.Context, func(conclave.Outcome, error)) {
			return ctx, func(conclave.Outcome, error) {
				if op.Type != conclave.OperationTerm {
					return
				}
				for range 5 { // an export takes time
					if _, err := other.Put(t.Context(), "span", name); err != nil {
						t.Error(err)
					}
				}
				reported.Store(true)
			}
		}))
		s, err := c.NewSession(t.Context())
		testkit.Must(t, err)
		term, err := s.Election(name).Campaign(t.Context(), "")
		testkit.Must(t, err)
		if testkit.Must(t, end(c, s, term)); !reported.Load() {
			t.Errorf("%s: the term is not reported yet", name)
		}
	}
}

func TestEnqueueOfTheOtherBranchIsSkipped(t *testing.T) {
	outcomes := map[string]conclave.Outcome{}
	c := conclavetest.Start(t).Client(t, conclave.WithObserver(func(ctx context.Context, op conclave.Operation) (context.Context, func(conclave.Outcome, error)) {
		return ctx, func(outcome conclave.Outcome, _ error) { outcomes[op.Name] = outcome }
	}))
	_, err := c.Txn().If(conclave.Version("k").Equal(1)).Then(conclave.OpEnqueue("then", nil)).Else(conclave.OpEnqueue("else", nil)).Commit(t.Context())
	if err != nil || outcomes["then"] != conclave.EndedSkipped || outcomes["else"] != conclave.EndedOK {
		t.Errorf("got %v, %v", outcomes, err)
	}
}
