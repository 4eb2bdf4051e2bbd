package io.github.conclavehq.conclave.otel;

import io.github.conclavehq.conclave.ClientObserver;
import io.opentelemetry.api.GlobalOpenTelemetry;
import io.opentelemetry.api.OpenTelemetry;
import io.opentelemetry.api.common.Attributes;
import io.opentelemetry.api.common.AttributesBuilder;
import io.opentelemetry.api.metrics.DoubleHistogram;
import io.opentelemetry.api.metrics.Meter;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanBuilder;
import io.opentelemetry.api.trace.SpanKind;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.Context;
import io.opentelemetry.context.propagation.TextMapGetter;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Makes a span and a histogram in seconds of each timed operation, and a counter of each loss. A job's headers carry
 * the trace from its producer to its handler, and {@code conclave.job.delay} is how long it was ready before an attempt.
 */
public final class OpenTelemetryObserver implements ClientObserver {
    private static final String SCOPE = "conclave";
    private static final List<Double> BUCKETS = List.of(
            0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 300.0, 1800.0,
            3600.0);

    private final Supplier<OpenTelemetry> source;

    private OpenTelemetryObserver(Supplier<OpenTelemetry> source) {
        this.source = source;
    }

    /**
     * Returns an observer for the global providers, also if they are set later.
     *
     * @throws IllegalStateException with an opentelemetry-api before 1.57, which cannot read them without setting them
     */
    public static ClientObserver create() {
        try {
            GlobalOpenTelemetry.class.getMethod("getOrNoop");
        } catch (NoSuchMethodException e) {
            throw new IllegalStateException(
                    "create() needs opentelemetry-api 1.57 or later; update it, or call of(GlobalOpenTelemetry.get())"
                            + " after OpenTelemetry is set up",
                    e);
        }
        return new OpenTelemetryObserver(GlobalOpenTelemetry::getOrNoop);
    }

    /** Returns an observer for other providers. */
    public static ClientObserver of(OpenTelemetry telemetry) {
        Objects.requireNonNull(telemetry);
        return new OpenTelemetryObserver(() -> telemetry);
    }

    @Override
    public Observation start(Operation operation) {
        String name = operation.type().toString();
        Attributes attributes = attributesOf(operation);
        if (operation.type().isInstant()) {
            return (outcome, error) -> meter().counterBuilder(name).build().add(1, with(attributes, outcome));
        }
        operation.job().ifPresent(job -> {
            long ms = Duration.between(job.ready(), Instant.now()).toMillis();
            histogram("conclave.job.delay").record(Math.max(0, ms) / 1e3, attributes);
        });
        long began = System.nanoTime();
        Context context = startSpan(operation);
        Span span = Span.fromContext(context);
        return new Observation() {
            @Override
            @SuppressWarnings("MustBeClosedChecker") // the client closes it
            public AutoCloseable enter() {
                return (operation.isLongLived() ? Context.root() : context).makeCurrent();
            }

            @Override
            public void granted(long fencingToken) {
                span.setAttribute("conclave.token", Long.toString(fencingToken));
            }

            @Override
            public void end(Outcome outcome, @Nullable Throwable error) {
                histogram(name).record((System.nanoTime() - began) / 1e9, with(attributes, outcome), context);
                span.setAttribute("conclave.outcome", outcome.toString());
                if (operation.isError(outcome)) {
                    span.setStatus(StatusCode.ERROR).setAttribute("error.type", outcome.toString());
                    Optional.ofNullable(error).ifPresent(span::recordException);
                }
                span.end();
            }
        };
    }

    private Context startSpan(Operation operation) {
        OpenTelemetry telemetry = source.get();
        var propagator = telemetry.getPropagators().getTextMapPropagator();
        if (propagator.fields().isEmpty()) { // the default of the SDK
            propagator = W3CTraceContextPropagator.getInstance();
        }
        SpanBuilder span =
                telemetry.getTracer(SCOPE).spanBuilder(operation.type().toString());
        operation.spanAttributes().forEach((key, value) -> {
            if (value instanceof Integer number) {
                span.setAttribute(key, number.longValue());
            } else {
                span.setAttribute(key, value.toString());
            }
        });
        Context parent = operation.isLongLived() ? Context.root() : Context.current();
        if (operation.job().isPresent()) {
            parent = propagator.extract(Context.root(), operation.job().get().headers(), new Headers());
            span.setSpanKind(SpanKind.CONSUMER);
        } else if (operation.type() == Type.JOB_SEND) {
            span.setSpanKind(SpanKind.PRODUCER);
        }
        Context context = parent.with(span.setParent(parent).startSpan());
        if (operation.type() == Type.JOB_SEND) {
            propagator.inject(context, operation.headers(), Map::put);
        }
        return context;
    }

    /** The names of locks are only on spans, because there may be any number of them. */
    private static Attributes attributesOf(Operation operation) {
        AttributesBuilder attributes = Attributes.builder();
        if (!operation.kind().isEmpty()) {
            attributes.put("kind", operation.kind());
        }
        return switch (operation.type()) {
            case JOB, JOB_SEND, JOB_LOST ->
                attributes.put("queue", operation.name()).build();
            case TERM, SERVICE_LOST -> attributes.put("name", operation.name()).build();
            default -> attributes.build();
        };
    }

    private static Attributes with(Attributes attributes, Outcome outcome) {
        return attributes.toBuilder().put("outcome", outcome.toString()).build();
    }

    private Meter meter() {
        return source.get().getMeter(SCOPE);
    }

    /** It is not cached, because the global provider may be set later. */
    private DoubleHistogram histogram(String name) {
        return meter().histogramBuilder(name)
                .setUnit("s")
                .setExplicitBucketBoundariesAdvice(BUCKETS)
                .build();
    }

    private static final class Headers implements TextMapGetter<Map<String, String>> {
        @Override
        public Iterable<String> keys(Map<String, String> headers) {
            return headers.keySet();
        }

        @Override
        public @Nullable String get(@Nullable Map<String, String> headers, String name) {
            return headers == null ? null : headers.get(name);
        }
    }
}
