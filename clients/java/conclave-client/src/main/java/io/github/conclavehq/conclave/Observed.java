package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.ClientObserver.Observation;
import io.github.conclavehq.conclave.ClientObserver.Operation;
import io.github.conclavehq.conclave.ClientObserver.Outcome;
import io.github.conclavehq.conclave.ClientObserver.Type;
import io.github.conclavehq.conclave.internal.call.Config;
import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Log;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/** One operation as the client reports it to its observer. It ends once, and only logs the observer's failures. */
final class Observed {
    static final Observed NONE = new Observed(null, null);

    private final @Nullable Log log;
    private final AtomicReference<@Nullable Observation> open;

    /** Puts the application's observer into the client's settings. */
    record Setting(ClientObserver observer) implements Config.Observer {
        @Override
        public void sessionOpened(Rpc rpc, Signal lifetime) {
            reportLoss(rpc, lifetime, Type.SESSION_LOST, "", "", null);
        }
    }

    private Observed(@Nullable Log log, @Nullable Observation observation) {
        this.log = log;
        open = new AtomicReference<>(observation);
    }

    static Observed start(Rpc rpc, Type type, String name, String kind) {
        return start(rpc, type, name, kind, null, Map.of());
    }

    static Observed start(
            Rpc rpc, Type type, String name, String kind, @Nullable Job job, Map<String, String> headers) {
        if (!(rpc.config.observer() instanceof Setting setting)) {
            return NONE;
        }
        try {
            Operation operation = new Operation(type, name, kind, Optional.ofNullable(job), headers);
            return new Observed(rpc.log, setting.observer().start(operation));
        } catch (Exception | Error e) {
            failed(rpc.log, e);
            return NONE;
        }
    }

    /** Tells the observer if the signal aborts because of a loss. */
    static void reportLoss(Rpc rpc, Signal lifetime, Type type, String name, String kind, @Nullable Job job) {
        if (rpc.config.observer() != null) {
            lifetime.listen(reason -> {
                if (reason instanceof LostException) {
                    rpc.log.offer(
                            () -> start(rpc, type, name, kind, job, Map.of()).end(Outcome.LOST, Errors.copy(reason)));
                }
            });
        }
    }

    private static void failed(@Nullable Log log, Throwable error) {
        Objects.requireNonNull(log).warn("the observer has failed", error);
    }

    /** Tells the observer the fencing token. */
    Observed granted(long token) {
        Observation observation = open.get();
        if (observation != null) {
            safely(() -> observation.granted(token));
        }
        return this;
    }

    /** Lets the observer surround the application's code. */
    <G extends Grant, T extends @Nullable Object, E extends Throwable> Task<G, T, E> around(Task<G, T, E> code) {
        Observation observation = open.get();
        if (observation == null) {
            return code;
        }
        return grant -> {
            AtomicReference<AutoCloseable> scope = new AtomicReference<>(() -> {});
            safely(() -> scope.set(observation.enter()));
            try {
                return code.call(grant);
            } finally {
                safely(scope.get());
            }
        };
    }

    private void safely(AutoCloseable call) {
        try {
            call.close();
        } catch (Exception | Error e) {
            failed(log, e);
        }
    }

    void end(Outcome outcome, @Nullable Throwable error) {
        Observation observation = open.get() == null ? null : open.getAndSet(null);
        if (observation != null) {
            safely(() -> observation.end(outcome, error));
        }
    }

    /** Like {@link #end}, for a thread that must not call the application. */
    void endLater(Outcome outcome, @Nullable Throwable error) {
        Observation observation = open.getAndSet(null);
        if (observation != null) {
            Objects.requireNonNull(log).queue(() -> safely(() -> observation.end(outcome, error)));
        }
    }

    /** Waits briefly for {@link #endLater}, because the process may exit next. */
    void flush() {
        if (log != null) {
            log.flush();
        }
    }

    /** Ends the operation of a block. */
    void endBlock(@Nullable ConclaveException loss, @Nullable Throwable failure) {
        end(loss != null ? Outcome.LOST : failure != null ? Outcome.FAILED : Outcome.OK, loss != null ? loss : failure);
    }
}
