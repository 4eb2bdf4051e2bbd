package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.ClientObserver;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.Term;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.Kind;
import io.micrometer.observation.transport.ReceiverContext;
import io.micrometer.observation.transport.SenderContext;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.util.function.SingletonSupplier;

/** Reports the client's operations to Micrometer, which makes timers, counters and spans of them. */
final class Observations implements ClientObserver {
    private static final io.micrometer.observation.Observation.Event LOST =
            io.micrometer.observation.Observation.Event.of("lost");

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

    /** A loss is an event of its block or job, so the instants are not needed. */
    @Override
    public Observation start(Operation operation) {
        if (operation.type().isInstant() || registry.get().isNoop()) {
            return (outcome, error) -> {};
        }
        var started = io.micrometer.observation.Observation.createNotStarted(
                operation.type().toString(), () -> contextOf(operation), registry.get());
        switch (operation.type()) {
            case JOB, JOB_SEND -> started.lowCardinalityKeyValue("queue", operation.name());
            default -> started.lowCardinalityKeyValue("name", nameOf(operation));
        }
        started.start();
        return new Observation() {
            @Override
            public AutoCloseable enter() {
                return started.openScope();
            }

            @Override
            public void end(Outcome outcome, @Nullable Throwable error) {
                if (operation.type() == Type.LOCK_WAIT) {
                    started.lowCardinalityKeyValue("granted", String.valueOf(outcome == Outcome.GRANTED));
                } else if (outcome == Outcome.LOST || outcome == Outcome.TIMEOUT) {
                    started.event(LOST);
                }
                Optional.ofNullable(error).ifPresent(started::error);
                started.lowCardinalityKeyValue("outcome", outcome.toString()).stop();
            }
        };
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
            SenderContext<Map<String, String>> sender = new SenderContext<>(Map::put, Kind.PRODUCER);
            sender.setCarrier(operation.headers());
            return sender;
        }
        if (operation.job().isPresent()) {
            ReceiverContext<Map<String, String>> receiver = new ReceiverContext<>(Map::get, Kind.CONSUMER);
            receiver.setCarrier(operation.job().get().headers());
            return receiver;
        }
        return new io.micrometer.observation.Observation.Context();
    }
}
