package io.github.conclavehq.conclave.internal.error;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Ends calls and waits, with a reason. It aborts once, at the latest with one of its parents. Listeners run on the
 * aborting thread, outside of any lock of this class, and must not block. Closing detaches it from its parents.
 */
public final class Signal implements AutoCloseable {
    private final Signal[] parents;
    private final Consumer<ConclaveException> link = this::abort;
    private final Set<Consumer<ConclaveException>> listeners = new LinkedHashSet<>();
    private volatile @Nullable ConclaveException reason;
    private @Nullable Future<?> timer;

    public Signal(Signal... parents) {
        this.parents = parents;
        for (Signal parent : parents) {
            parent.listen(link);
        }
    }

    public boolean aborted() {
        return reason != null;
    }

    /** Returns why it has aborted. Many threads share that exception, so throw only a copy. */
    public ConclaveException reason() {
        return Objects.requireNonNull(reason);
    }

    public void check() {
        if (aborted()) {
            throw Errors.copy(reason());
        }
    }

    /** Aborts the signal, unless it has aborted before. */
    public void abort(ConclaveException why) {
        List<Consumer<ConclaveException>> called;
        synchronized (this) {
            if (aborted()) {
                return;
            }
            reason = why;
            called = List.copyOf(listeners);
            listeners.clear();
        }
        called.forEach(listener -> listener.accept(why));
    }

    /** Sets or replaces the time limit. */
    public synchronized void abortAfter(Threads threads, double ms, Supplier<ConclaveException> why) {
        Threads.cancel(timer);
        timer = ms == Time.FOREVER ? null : threads.after(ms, () -> abort(why.get()));
    }

    /** Calls a listener when the signal aborts, or now if it has. */
    public void listen(Consumer<ConclaveException> listener) {
        synchronized (this) {
            if (!aborted()) {
                listeners.add(listener);
                return;
            }
        }
        listener.accept(reason());
    }

    /** Removes a listener, and reports whether that was in time to prevent its call. */
    public synchronized boolean remove(Consumer<ConclaveException> listener) {
        return listeners.remove(listener);
    }

    /** Waits for a time, or until the signal aborts. It throws if the thread is interrupted. */
    public void pause(double ms) {
        await(new CompletableFuture<>(), ms);
    }

    /** Like {@link #pause}, but also ends when a future completes, and reports whether it has. */
    public boolean await(CompletableFuture<?> future, double ms) {
        CompletableFuture<@Nullable Object> woken = new CompletableFuture<>();
        Consumer<ConclaveException> wake = woken::complete;
        listen(wake);
        try {
            Threads.await(CompletableFuture.anyOf(future, woken), ms);
            return future.isDone();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw Errors.interrupted();
        } finally {
            remove(wake);
            woken.complete(null); // lets a long-lived future forget this wait
        }
    }

    @Override
    public void close() {
        for (Signal parent : parents) {
            parent.remove(link);
        }
        synchronized (this) {
            Threads.cancel(timer);
        }
    }
}
