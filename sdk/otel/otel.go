// Package otel reports a Conclave client's operations to OpenTelemetry, as metrics and spans:
//
//	c, err := conclave.Dial(ctx, nil, conclave.FromEnv(), otel.Observe())
//
// A job's span continues the trace of its producer. docs/telemetry.md lists the names.
package otel

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	global "go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	conclave "github.com/conclavehq/conclave/sdk"
)

const scope = "conclave"

// buckets are in seconds. OpenTelemetry's default ones are for milliseconds.
var buckets = []float64{0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 1800, 3600}

// Observe returns the option that reports to the global providers, also if they are set later.
func Observe() conclave.Option {
	return conclave.WithObserver(Observer(global.GetTracerProvider(), global.GetMeterProvider()))
}

// Observer returns an observer that reports to these providers.
func Observer(traces trace.TracerProvider, metrics metric.MeterProvider) conclave.Observer {
	meter := metrics.Meter(scope)
	histogram := func(name string) metric.Float64Histogram {
		h, err := meter.Float64Histogram(name, metric.WithUnit("s"), metric.WithExplicitBucketBoundaries(buckets...))
		report(err)
		return h
	}
	o := &observer{
		tracer: traces.Tracer(scope), delay: histogram("conclave.job.delay"),
		times: make(map[conclave.OperationType]metric.Float64Histogram), losses: make(map[conclave.OperationType]metric.Int64Counter),
	}
	for _, name := range []conclave.OperationType{conclave.OperationLockWait, conclave.OperationBlock, conclave.OperationTerm, conclave.OperationJob, conclave.OperationJobSend} {
		o.times[name] = histogram(string(name))
	}
	for _, name := range []conclave.OperationType{conclave.OperationBlockLost, conclave.OperationJobLost, conclave.OperationSessionLost, conclave.OperationServiceLost} {
		counter, err := meter.Int64Counter(string(name))
		report(err)
		o.losses[name] = counter
	}
	return o.observe
}

// report passes on the error of an instrument, which is usable anyway.
func report(err error) {
	if err != nil {
		global.Handle(err)
	}
}

// Inject adds the trace of ctx to the headers of a job. It is for outbox.WithJobHeaders.
func Inject(ctx context.Context, headers map[string]string) {
	propagator().Inject(ctx, propagation.MapCarrier(headers))
}

// propagator returns the global propagator. By default that passes nothing on, so the W3C one replaces it.
func propagator() propagation.TextMapPropagator {
	if p := global.GetTextMapPropagator(); len(p.Fields()) > 0 {
		return p
	}
	return propagation.TraceContext{}
}

type observer struct {
	tracer trace.Tracer
	delay  metric.Float64Histogram
	times  map[conclave.OperationType]metric.Float64Histogram
	losses map[conclave.OperationType]metric.Int64Counter
}

func (o *observer) observe(ctx context.Context, op conclave.Operation) (context.Context, func(conclave.Outcome, error)) {
	labels := labelsOf(op)
	if counter, isLoss := o.losses[op.Type]; isLoss {
		counter.Add(ctx, 1, metric.WithAttributes(append(labels, attribute.String("outcome", string(conclave.EndedLost)))...))
		return ctx, func(conclave.Outcome, error) {}
	}
	if op.Job != nil {
		o.delay.Record(ctx, max(time.Since(op.Job.Ready), 0).Seconds(), metric.WithAttributes(labels...))
	}
	began := time.Now()
	ctx, span := o.startSpan(ctx, op)
	if op.Headers != nil {
		Inject(ctx, op.Headers)
	}
	return ctx, func(outcome conclave.Outcome, err error) {
		o.times[op.Type].Record(ctx, time.Since(began).Seconds(), metric.WithAttributes(append(labels, attribute.String("outcome", string(outcome)))...))
		span.SetAttributes(attribute.String("conclave.outcome", string(outcome)))
		if op.Token != nil && *op.Token != 0 {
			span.SetAttributes(attribute.String("conclave.token", strconv.FormatInt(int64(*op.Token), 10)))
		}
		if isError(op, outcome) {
			span.SetAttributes(attribute.String("error.type", string(outcome)))
			span.SetStatus(codes.Error, cmp.Or(err, errors.New(string(outcome))).Error())
			span.RecordError(err)
		}
		span.End()
	}
}

// startSpan returns the span of an operation, and the context for its code.
func (o *observer) startSpan(ctx context.Context, op conclave.Operation) (context.Context, trace.Span) {
	name, untraced := string(op.Type), trace.ContextWithSpanContext(ctx, trace.SpanContext{})
	switch op.Type {
	case conclave.OperationJobSend:
		return o.tracer.Start(ctx, name, trace.WithSpanKind(trace.SpanKindProducer), messaging("send", op.Name))
	case conclave.OperationJob: // it is no part of the trace in which the worker was started
		producer := propagator().Extract(untraced, propagation.MapCarrier(op.Job.Headers))
		return o.tracer.Start(producer, name, trace.WithSpanKind(trace.SpanKindConsumer), messaging("process", op.Name),
			trace.WithAttributes(attribute.String("messaging.message.id", op.Job.ID.String()), attribute.Int("conclave.job.attempt", op.Job.Attempt)))
	}
	grant := trace.WithAttributes(attribute.String("conclave.kind", op.Kind), attribute.String("conclave.name", op.Name))
	if op.Kind == "term" || op.Kind == "partitions" { // these can last for days, so they have no parent and no children
		_, span := o.tracer.Start(untraced, name, grant)
		return untraced, span
	}
	return o.tracer.Start(ctx, name, grant)
}

// messaging returns the attributes of OpenTelemetry's conventions for messaging.
func messaging(operation, queue string) trace.SpanStartOption {
	return trace.WithAttributes(
		attribute.String("messaging.system", "conclave"), attribute.String("messaging.destination.name", queue),
		attribute.String("messaging.operation.name", operation), attribute.String("messaging.operation.type", operation))
}

// isError reports whether an outcome marks its span as an error. A busy lock is an answer.
func isError(op conclave.Operation, outcome conclave.Outcome) bool {
	return outcome == conclave.EndedFailed || outcome == conclave.EndedLost || outcome == conclave.EndedBuried ||
		outcome == conclave.EndedTimeout && op.Type == conclave.OperationJob
}

// labelsOf returns the attributes of an operation's metric. Locks often have a name for each customer or
// order, so only spans have that.
func labelsOf(op conclave.Operation) []attribute.KeyValue {
	switch op.Type {
	case conclave.OperationJob, conclave.OperationJobSend, conclave.OperationJobLost:
		return []attribute.KeyValue{attribute.String("queue", op.Name)}
	case conclave.OperationTerm, conclave.OperationServiceLost:
		return []attribute.KeyValue{attribute.String("name", op.Name)}
	case conclave.OperationSessionLost:
		return nil
	}
	return []attribute.KeyValue{attribute.String("kind", op.Kind)}
}
