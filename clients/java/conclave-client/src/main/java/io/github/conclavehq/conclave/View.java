package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.KeyMirror.Version;
import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * The keys with a prefix, which the client follows until the view or the client is closed. Each state is that of one
 * revision, so a transaction is never seen in part. A view recovers from outages, compactions and restores by itself,
 * and is safe for concurrent use.
 */
public final class View<T> implements Iterable<T>, AutoCloseable {
    private final Caller caller;
    private final Span span;
    private final String name;
    private final Parser<T> parser;
    private final Signal signal;
    /** Set while a thread runs the parser, at first the one that opens the view. */
    private final AtomicBoolean parsing = new AtomicBoolean(true);

    private volatile KeyMirror mirror;
    /** The newest state, and the last one that the parser has got. */
    private volatile Version newest, parsed;

    private volatile Accepted<T> accepted;
    /** Why the parser has rejected the newest state, and why the keys cannot be read. */
    private volatile @Nullable Throwable rejection, failure;

    /** Converts a state to the application's value, and rejects it by throwing. */
    @FunctionalInterface
    public interface Parser<T> {
        /** Converts the newest state. Except for the first one, that happens on a thread of the client. */
        T parse(KeyState state) throws Exception;
    }

    /** {@code replaced} completes when there is a newer value. */
    private record Accepted<T>(Version version, T value, CompletableFuture<@Nullable Void> replaced) {}

    View(Caller caller, String prefix, Parser<T> parser) {
        this.caller = caller;
        this.parser = Objects.requireNonNull(parser);
        span = Span.prefix(prefix);
        name = "the view of \"" + prefix + "\"";
        signal = new Signal(caller.rpc().closing);
        mirror = new KeyMirror(caller, span, signal);
        try {
            Version first = loadFirst();
            newest = first;
            parsed = first;
            caller.rpc().threads.run(this::follow);
            accepted = new Accepted<>(first, parser.parse(first.state), new CompletableFuture<>());
        } catch (RuntimeException | Error e) {
            close();
            throw e;
        } catch (Exception e) {
            close();
            throw Errors.of(Reason.INVALID_ARGUMENT, "the parser of " + name + " has rejected the keys: " + e, e);
        }
        parsing.set(false);
        startParser();
    }

    private Version loadFirst() {
        Threads threads = caller.rpc().threads;
        signal.abortAfter(
                threads,
                caller.timeoutMs(),
                () -> Errors.of(Reason.UNAVAILABLE, "no node has opened " + name + " in time"));
        while (true) {
            try {
                Version first = mirror.load();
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

    /** Applies the changes. It never waits for the parser. */
    private void follow() {
        Backoff backoff = new Backoff();
        for (boolean loaded = true; !signal.aborted(); loaded = false) {
            try {
                if (!loaded) {
                    newest = mirror.load();
                    failure = null;
                    startParser();
                }
                while (true) {
                    newest = mirror.advance();
                    startParser();
                    backoff.reset();
                }
            } catch (ConclaveException e) {
                startOver();
                if (!signal.aborted() && !isGap(e)) {
                    caller.rpc().log.retry(failure == null, name + " is not current, retrying: " + e.getMessage());
                    failure = e;
                }
                signal.pause(backoff.next(1));
            }
        }
    }

    private void startParser() {
        if (takeParser()) {
            caller.rpc().threads.run(() -> {
                do {
                    if (newest != parsed) {
                        parsed = newest;
                        publish(parsed);
                    }
                    Thread.interrupted(); // the parser may have left the flag set
                    parsing.set(false);
                } while (takeParser());
            });
        }
    }

    /** Reports whether the caller must run the parser. */
    private boolean takeParser() {
        return newest != parsed && !signal.aborted() && parsing.compareAndSet(false, true);
    }

    private void publish(Version version) {
        KeyState state = version.state;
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
        Accepted<T> before = accepted;
        accepted = new Accepted<>(version, value, new CompletableFuture<>());
        rejection = null;
        before.replaced().complete(null);
    }

    /** Returns the last state that the parser has accepted. */
    public KeyState state() {
        return accepted.version().state;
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
     * Reports whether the view is connected, and its state was the cluster's within the last 6 s. It is false while the
     * newest state is rejected, and after the close.
     */
    public boolean isCurrent() {
        return !signal.aborted() && rejection == null && mirror.isFresh(accepted.version());
    }

    /**
     * Returns an iterator over the present value, and then the newest one whenever it has changed, until the view is
     * closed. An interrupt causes {@link Reason#INTERRUPTED}.
     */
    @Override
    public Iterator<T> iterator() {
        return new Reader();
    }

    private final class Reader implements Iterator<T> {
        private @Nullable Accepted<T> last;
        /** Whether {@code hasNext} has promised a value, which a later close does not take back. */
        private boolean promised;

        @Override
        public boolean hasNext() {
            if (!promised && last != null && !signal.aborted()) {
                signal.await(last.replaced(), Time.FOREVER);
            }
            promised |= !signal.aborted();
            return promised;
        }

        @Override
        public T next() {
            if (!hasNext()) {
                throw new NoSuchElementException(name + " is closed");
            }
            promised = false;
            last = accepted;
            return last.value();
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
