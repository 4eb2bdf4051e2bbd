package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"go.opentelemetry.io/otel/metric/noop"
	"go.opentelemetry.io/otel/sdk/trace"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/otel"
)

// spanEvents is an exporter that emits each span as an event.
type spanEvents struct{}

func tracing() conclave.Observer {
	return otel.Observer(trace.NewTracerProvider(trace.WithSyncer(spanEvents{})), noop.NewMeterProvider())
}

func (spanEvents) ExportSpans(_ context.Context, spans []trace.ReadOnlySpan) error {
	for _, span := range spans {
		var attributes []string
		for _, each := range span.Attributes() {
			value, err := json.Marshal(each.Value.AsInterface())
			if err != nil {
				return err
			}
			attributes = append(attributes, fmt.Sprintf("%s=%s", each.Key, value))
		}
		place := "root"
		if span.Parent().IsValid() {
			place = "child"
		}
		message := strings.ToLower(fmt.Sprintf("%s %s %s %s", span.Name(), span.SpanKind(), place, span.Status().Code))
		new(operation).emit(fields{"event": "span", "message": message, "attributes": attributes}, nil)
	}
	return nil
}

func (spanEvents) Shutdown(context.Context) error { return nil }
