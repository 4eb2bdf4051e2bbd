package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.Arrays;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Flow;
import java.util.concurrent.Future;
import java.util.function.Function;
import java.util.stream.BaseStream;
import org.jspecify.annotations.Nullable;

/**
 * How a block has ended. If it has returned a future, {@code settled} is the value or the exception of that. It is
 * {@code lazy} if it has returned code that is yet to run.
 */
record Ending<T extends @Nullable Object>(
        @Nullable T value, @Nullable Throwable error, boolean lazy, @Nullable Ending<?> settled) {

    /** Runs code as a block. It only throws if the block cannot start. */
    static <G extends Grant, T extends @Nullable Object> Ending<T> run(G grant, Task<? super G, T, ?> code) {
        Block block = grant.enter();
        try (block) {
            T value = code.call(grant);
            Ending<?> settled = settle(value);
            if (isLazy(settled == null ? value : settled.value())) {
                String message = "the code under " + grant + " returned a stream or a publisher, which would run after"
                        + " the grant has ended; consume it inside the block";
                return new Ending<>(null, Errors.of(Reason.INVALID_ARGUMENT, message), true, null);
            }
            return new Ending<>(value, null, false, settled);
        } catch (Throwable e) {
            return new Ending<>(null, e, false, null);
        }
    }

    /**
     * Runs code as a block that the observer sees, and reports its outcome. {@code leave} is told whether it has failed
     * or not started, gives up the grant, and returns its loss.
     */
    static <G extends Grant, T extends @Nullable Object, E extends Throwable> T observe(
            G grant, String kind, Task<G, T, E> code, Function<Boolean, @Nullable ConclaveException> leave) throws E {
        Observed observed = Observed.start(grant.state.lease.rpc, ClientObserver.Type.BLOCK, grant.name(), kind)
                .granted(grant.token());
        Ending<T> ending = null;
        Throwable failure = null;
        ConclaveException loss = null;
        try {
            try {
                ending = run(grant, observed.around(code));
                failure = ending.failure();
            } finally {
                loss = leave.apply(ending == null || failure != null);
            }
        } catch (RuntimeException | Error e) {
            failure = e;
            throw e;
        } finally {
            observed.endBlock(loss, failure);
        }
        return ending.<E>report(loss);
    }

    static <G extends Grant, E extends Throwable> Task<G, @Nullable Void, E> taskOf(Action<G, E> action) {
        Objects.requireNonNull(action);
        return grant -> {
            action.run(grant);
            return null;
        };
    }

    /** Waits for a future. Canceling it would complete it while its work runs. */
    private static @Nullable Ending<?> settle(@Nullable Object value) {
        Future<?> future;
        if (value instanceof CompletionStage<?> stage) {
            CompletableFuture<@Nullable Object> copy = new CompletableFuture<>();
            stage.whenComplete(
                    (result, error) -> copy.complete(error == null ? result : new Ending<>(null, error, false, null)));
            Threads.join(copy, Time.FOREVER);
            future = copy;
        } else if (value instanceof Future<?> returned) {
            future = returned;
        } else {
            return null;
        }
        Ending<?> ending = Threads.uninterruptibly(() -> outcome(future));
        Ending<?> inner = ending.value() instanceof Ending<?> failed ? failed : settle(ending.value());
        return inner != null ? inner : ending;
    }

    private static Ending<?> outcome(Future<?> future) throws InterruptedException {
        try {
            return new Ending<>(future.get(), null, false, null);
        } catch (ExecutionException | CancellationException e) {
            return new Ending<>(null, e, false, null);
        }
    }

    private static boolean isLazy(@Nullable Object value) {
        return value instanceof BaseStream
                || (value instanceof Optional<?> optional && isLazy(optional.orElse(null)))
                || value instanceof Flow.Publisher
                || (value != null && isReactive(value.getClass()));
    }

    private static boolean isReactive(@Nullable Class<?> type) {
        return type != null
                && (type.getName().equals("org.reactivestreams.Publisher")
                        || isReactive(type.getSuperclass())
                        || Arrays.stream(type.getInterfaces()).anyMatch(Ending::isReactive));
    }

    /** Returns the exception of the block or of its future. */
    @Nullable
    Throwable failure() {
        if (settled == null) {
            return error;
        }
        Throwable thrown = settled.error();
        boolean wrapped = thrown instanceof ExecutionException || thrown instanceof CompletionException;
        return wrapped && thrown.getCause() != null ? thrown.getCause() : thrown;
    }

    /** Returns the value of the block or of its future. */
    @Nullable
    Object result() {
        return settled == null ? value : settled.value();
    }

    /** Gives the caller the block's result or exception, or else the loss of its grant. */
    @SuppressWarnings("unchecked") // a Task can only throw E or an unchecked exception
    <E extends Throwable> T report(@Nullable ConclaveException loss) throws E {
        Throwable thrown = error;
        if (loss != null && !lazy && !(error instanceof Error)) {
            LostException lost = new LostException(loss.reason(), loss.getMessage(), failure());
            if (failure() == null) {
                lost.complete(value);
                throw lost;
            }
            thrown = lost;
        }
        if (thrown instanceof ConclaveException own) {
            own.leftBlock();
        }
        if (thrown != null) {
            throw (E) thrown;
        }
        return value;
    }
}
