package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.ClientObserver;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.Term;
import io.micrometer.common.KeyValues;
import io.micrometer.observation.NullObservation;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.Kind;
import io.micrometer.observation.transport.ReceiverContext;
import io.micrometer.observation.transport.SenderContext;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.util.function.SingletonSupplier;

/** Reports the client's operations to Micrometer, which makes timers, counters and spans of them. */
final class Observations implements ClientObserver {
    private static final io.micrometer.observation.Observation.Event LOST =
            io.micrometer.observation.Observation.Event.of("lost");
    private static final Set<String> METER_TAGS = Set.of("name", "queue", "granted", "outcome");

    private final Supplier<ObservationRegistry> registry;
    /** The lock that an annotated method of this thread takes. Its template is a name of low cardinality. */
    private final ThreadLocal<@Nullable Named> annotated = new ThreadLocal<>();

    private record Named(String name, String template) {}

    /** A call of a method with its lock or term. */
    interface Call {
        @Nullable
        Object run() throws Throwable;
    }

    Observations(ObjectProvider<ObservationRegistry> bean) {
        registry = SingletonSupplier.of(() -> bean.getIfUnique(() -> ObservationRegistry.NOOP));
    }

    /** Makes a call in which the operations of a lock are named after a template. */
    @Nullable
    Object naming(String name, String template, Call call) throws Throwable {
        Named outer = annotated.get();
        annotated.set(new Named(name, template));
        try {
            return call.run();
        } finally {
            annotated.set(outer);
        }
    }

    /** Reports a call within a term as a block, because the client only reports the whole term. */
    @Nullable
    Object inTerm(Term term, Call call) throws Throwable {
        Observation block = start(new Operation(Type.BLOCK, term.name(), "term", Optional.empty(), Map.of()));
        block.granted(term.token());
        Throwable failure = null;
        try (AutoCloseable scope = block.enter()) {
            return call.run();
        } catch (Throwable e) {
            failure = e;
            throw e;
        } finally {
            boolean lost = failure instanceof LostException && !term.isHeld();
            block.end(lost ? Outcome.LOST : failure != null ? Outcome.FAILED : Outcome.OK, failure);
        }
    }

    /** The loss of a grant is an event of its block or job, so those instants are not needed. */
    @Override
    public Observation start(Operation operation) {
        if (operation.type() == Type.SERVICE_LOST) {
            io.micrometer.observation.Observation.createNotStarted(
                            operation.type().toString(), registry.get())
                    .lowCardinalityKeyValue("name", operation.name())
                    .start()
                    .stop();
        }
        if (operation.type().isInstant() || registry.get().isNoop()) {
            return (outcome, error) -> {};
        }
        var started = io.micrometer.observation.Observation.createNotStarted(
                operation.type().toString(), () -> contextOf(operation), registry.get());
        switch (operation.type()) {
            case JOB, JOB_SEND -> started.lowCardinalityKeyValue("queue", operation.name());
            default -> started.lowCardinalityKeyValue("name", nameOf(operation));
        }
        operation.spanAttributes().forEach((key, value) -> started.highCardinalityKeyValue(key, value.toString()));
        if (operation.isLongLived()) {
            try (var outside = outsideAnyTrace()) {
                started.parentObservation(null).start();
            }
        } else {
            started.start();
        }
        return new Observation() {
            @Override
            public AutoCloseable enter() {
                return operation.isLongLived() ? outsideAnyTrace() : started.openScope();
            }

            @Override
            public void granted(long fencingToken) {
                started.highCardinalityKeyValue("conclave.token", Long.toString(fencingToken));
            }

            @Override
            public void end(Outcome outcome, @Nullable Throwable error) {
                if (operation.type() == Type.LOCK_WAIT) {
                    started.lowCardinalityKeyValue("granted", String.valueOf(outcome == Outcome.GRANTED));
                } else if (outcome == Outcome.LOST || outcome == Outcome.TIMEOUT) {
                    started.event(LOST);
                }
                if (operation.isError(outcome)) {
                    started.highCardinalityKeyValue("error.type", outcome.toString());
                    Optional.ofNullable(error).ifPresent(started::error);
                }
                started.highCardinalityKeyValue("conclave.outcome", outcome.toString());
                started.lowCardinalityKeyValue("outcome", outcome.toString()).stop();
            }
        };
    }

    private io.micrometer.observation.Observation.Scope outsideAnyTrace() {
        return new NullObservation(registry.get()).openScope();
    }

    private String nameOf(Operation operation) {
        if (operation.type() == Type.TERM || operation.kind().equals("term")) {
            return operation.name();
        }
        Named named = annotated.get();
        return named != null && named.name().equals(operation.name()) ? named.template() : "other";
    }

    /** A job's headers pass on the trace. */
    private static io.micrometer.observation.Observation.Context contextOf(Operation operation) {
        if (operation.type() == Type.JOB_SEND) {
            SenderContext<Map<String, String>> sender = new SenderContext<>(Map::put, Kind.PRODUCER) {
                @Override
                public KeyValues getAllKeyValues() {
                    return forSpan(super.getAllKeyValues());
                }
            };
            sender.setCarrier(operation.headers());
            return sender;
        }
        if (operation.job().isPresent()) {
            ReceiverContext<Map<String, String>> receiver = new ReceiverContext<>(Map::get, Kind.CONSUMER) {
                @Override
                public KeyValues getAllKeyValues() {
                    return forSpan(super.getAllKeyValues());
                }
            };
            receiver.setCarrier(operation.job().get().headers());
            return receiver;
        }
        return new io.micrometer.observation.Observation.Context() {
            @Override
            public KeyValues getAllKeyValues() {
                return forSpan(super.getAllKeyValues());
            }
        };
    }

    /** Micrometer would also put the meters' tags on a span, where some backends take "name" for the span's own. */
    private static KeyValues forSpan(KeyValues all) {
        return KeyValues.of(
                all.stream().filter(each -> !METER_TAGS.contains(each.getKey())).toList());
    }
}
