package io.github.conclavehq.conclave.driver;

import io.github.conclavehq.conclave.ClientObserver;
import io.github.conclavehq.conclave.otel.OpenTelemetryObserver;
import io.opentelemetry.api.OpenTelemetry;
import io.opentelemetry.api.trace.TracerProvider;
import io.opentelemetry.context.propagation.ContextPropagators;
import io.opentelemetry.sdk.common.CompletableResultCode;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.data.SpanData;
import io.opentelemetry.sdk.trace.export.SimpleSpanProcessor;
import io.opentelemetry.sdk.trace.export.SpanExporter;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Locale;

/** Writes each span as an event. */
final class Spans implements SpanExporter {
    private record Telemetry(TracerProvider getTracerProvider, ContextPropagators getPropagators)
            implements OpenTelemetry {}

    static ClientObserver observer() {
        TracerProvider traces = SdkTracerProvider.builder()
                .addSpanProcessor(SimpleSpanProcessor.create(new Spans()))
                .build();
        return OpenTelemetryObserver.of(new Telemetry(traces, ContextPropagators.noop()));
    }

    @Override
    public CompletableResultCode export(Collection<SpanData> spans) {
        for (SpanData span : spans) {
            List<String> attributes = new ArrayList<>();
            span.getAttributes()
                    .forEach((key, value) ->
                            attributes.add(key + "=" + (value instanceof String ? "\"" + value + "\"" : value)));
            String place = span.getParentSpanContext().isValid() ? "child" : "root";
            String message = span.getName() + " " + span.getKind() + " " + place + " "
                    + span.getStatus().getStatusCode();
            Operation.write(0, "span", "message", message.toLowerCase(Locale.ROOT), "attributes", attributes);
        }
        return flush();
    }

    @Override
    public CompletableResultCode flush() {
        return CompletableResultCode.ofSuccess();
    }

    @Override
    public CompletableResultCode shutdown() {
        return flush();
    }
}
