package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Deque;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * The keys with a prefix, which the client follows until the view or the client is closed. Each state is that of one
 * revision, so a transaction is never seen in part. A view recovers from outages, compactions and restores by itself,
 * and is safe for concurrent use.
 */
public final class View<T> implements Iterable<T>, AutoCloseable {
    /** How many values an iterator may be behind before it skips to the newest. */
    private static final int MAX_BEHIND = 1000;

    private final Caller caller;
    private final Span span;
    private final String name;
    private final Parser<T> parser;
    private final Signal signal;
    private final Set<Reader> readers = Collections.newSetFromMap(new WeakHashMap<>());
    private volatile KeyMirror mirror;
    private volatile Accepted<T> accepted;
    /** Why the parser has rejected the newest state, and why the keys cannot be read. */
    private volatile @Nullable Throwable rejection, failure;

    /** Converts a state to the application's value, and rejects it by throwing. */
    @FunctionalInterface
    public interface Parser<T> {
        /** Converts a state. Except for the first one, that happens on a thread of the view. */
        T parse(KeyState state) throws Exception;
    }

    private record Accepted<T>(KeyState state, T value) {}

    View(Caller caller, String prefix, Parser<T> parser) {
        this.caller = caller;
        this.parser = Objects.requireNonNull(parser);
        span = Span.prefix(prefix);
        name = "the view of \"" + prefix + "\"";
        signal = new Signal(caller.rpc().closing);
        mirror = new KeyMirror(caller, span, signal);
        try {
            KeyState first = loadFirst();
            accepted = new Accepted<>(first, parser.parse(first));
        } catch (RuntimeException | Error e) {
            close();
            throw e;
        } catch (Exception e) {
            close();
            throw Errors.of(Reason.INVALID_ARGUMENT, "the parser of " + name + " has rejected the keys: " + e, e);
        }
        mirror.markCurrent();
        caller.rpc().threads.run(this::follow);
    }

    private KeyState loadFirst() {
        Threads threads = caller.rpc().threads;
        signal.abortAfter(
                threads,
                caller.timeoutMs(),
                () -> Errors.of(Reason.UNAVAILABLE, "no node has opened " + name + " in time"));
        while (true) {
            try {
                KeyState first = mirror.load();
                signal.abortAfter(threads, Time.FOREVER, Errors::timedOut);
                signal.check();
                return first;
            } catch (ConclaveException e) {
                if (!isGap(e)) {
                    throw e;
                }
                startOver();
            }
        }
    }

    /** A revision that was read can lie in the future only in another cluster. */
    private static boolean isGap(ConclaveException error) {
        return Errors.is(error, Reason.COMPACTED, Reason.FUTURE_REVISION, Reason.CLUSTER_REPLACED);
    }

    private void startOver() {
        mirror.close();
        mirror = new KeyMirror(caller, span, signal);
    }

    private void follow() {
        Backoff backoff = new Backoff();
        for (boolean loaded = true; !signal.aborted(); loaded = false) {
            try {
                if (!loaded) {
                    KeyState state = mirror.load();
                    failure = null;
                    publish(state);
                    mirror.markCurrent();
                }
                while (true) {
                    mirror.advance(this::publish);
                    backoff.reset();
                }
            } catch (ConclaveException e) {
                Thread.interrupted(); // the parser may have left the flag set
                startOver();
                if (!signal.aborted() && !isGap(e)) {
                    caller.rpc().log.retry(failure == null, name + " is not current, retrying: " + e.getMessage());
                    failure = e;
                }
                signal.pause(backoff.next(1));
            }
        }
    }

    private void publish(KeyState state) {
        T value;
        try {
            value = parser.parse(state);
        } catch (Exception | Error e) {
            rejection = e;
            caller.rpc()
                    .log
                    .error(
                            name + " keeps its value, because the parser has rejected revision " + state.revision()
                                    + ": " + e,
                            e);
            return;
        }
        synchronized (readers) {
            accepted = new Accepted<>(state, value);
            rejection = null;
            for (Reader reader : readers) {
                if (reader.unread.size() >= MAX_BEHIND) {
                    reader.unread.clear();
                }
                reader.unread.add(accepted);
                reader.changed.complete(null);
            }
        }
    }

    /** Returns the last state that the parser has accepted. */
    public KeyState state() {
        return accepted.state();
    }

    /** Returns the parser's result for that state. */
    public T value() {
        return accepted.value();
    }

    /** Returns why the keys cannot be read, or why the parser has rejected the newest state. */
    public Optional<Throwable> error() {
        return Optional.ofNullable(failure).or(() -> Optional.ofNullable(rejection));
    }

    /**
     * Reports whether the value is up to date. It is not after an error or the close, or from a broken connection, or
     * 6 s of silence, until the view has caught up.
     */
    public boolean isCurrent() {
        return !signal.aborted() && rejection == null && mirror.isCurrent();
    }

    /**
     * Returns an iterator over the present value, and then one for each revision that changes the keys, until the view
     * is closed. One that is 1,000 values behind skips ahead. An interrupt causes {@link Reason#INTERRUPTED}.
     */
    @Override
    public Iterator<T> iterator() {
        Reader reader = new Reader();
        synchronized (readers) {
            reader.unread.add(accepted);
            readers.add(reader);
        }
        return reader;
    }

    private final class Reader implements Iterator<T> {
        final Deque<Accepted<T>> unread = new ArrayDeque<>();
        CompletableFuture<@Nullable Void> changed = new CompletableFuture<>();

        @Override
        public boolean hasNext() {
            while (!signal.aborted()) {
                CompletableFuture<@Nullable Void> next = new CompletableFuture<>();
                synchronized (readers) {
                    if (!unread.isEmpty()) {
                        return true;
                    }
                    changed = next;
                }
                signal.await(next, Time.FOREVER);
            }
            return false;
        }

        @Override
        public T next() {
            boolean open = hasNext();
            synchronized (readers) {
                if (!open && unread.isEmpty()) {
                    throw new NoSuchElementException(name + " is closed");
                }
                return unread.remove().value();
            }
        }
    }

    /** Stops following the keys, and ends all iterations. The last value stays. */
    @Override
    public void close() {
        signal.abort(Errors.of(Reason.CLOSED, name + " is closed"));
        signal.close();
    }

    @Override
    public String toString() {
        return name;
    }
}
