package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.call.Follower;
import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * A sequence of changes that resumes by itself after an outage. One thread at a time reads it, and any thread can close
 * it, which ends the iteration. An interrupt of the reader causes {@link Reason#INTERRUPTED}.
 */
public final class Watch<T> implements Iterable<T>, AutoCloseable {
    private final Signal signal;
    private final Supplier<List<T>> source;
    private final Deque<T> received = new ArrayDeque<>();

    private Watch(Signal signal, Supplier<List<T>> source) {
        this.signal = signal;
        this.source = source;
    }

    /** Returns a watch that converts each message of a stream to any number of changes. */
    static <O, T> Watch<T> of(Rpc rpc, Supplier<Request<O>> requests, double idleMs, Function<O, List<T>> convert) {
        Signal signal = new Signal(rpc.closing);
        Follower<O> stream = new Follower<>(rpc, requests, signal, idleMs);
        return new Watch<>(signal, () -> convert.apply(stream.next()));
    }

    /** Waits for the first message, so that the watch has a position. */
    Watch<T> open(Caller caller) {
        Threads threads = caller.rpc().threads;
        signal.abortAfter(
                threads,
                caller.timeoutMs(),
                () -> Errors.of(Reason.UNAVAILABLE, "no node has opened the watch in time"));
        try {
            receive();
        } catch (ConclaveException e) {
            close();
            throw e;
        }
        signal.abortAfter(threads, Time.FOREVER, Errors::timedOut);
        return this;
    }

    private void receive() {
        try {
            received.addAll(source.get());
        } catch (ConclaveException e) {
            if (!Errors.is(e, Reason.INTERRUPTED)) {
                signal.abort(e);
                signal.close();
            }
            throw e;
        }
    }

    /** Waits for the next change, and reports whether there is one. */
    private boolean await() {
        try {
            while (received.isEmpty()) {
                receive();
            }
            signal.check();
            return true;
        } catch (ConclaveException e) {
            if (Errors.is(e, Reason.CLOSED)) {
                return false;
            }
            throw e;
        }
    }

    /** Returns an iterator whose {@code hasNext} waits for the next change, until the watch or its client is closed. */
    @Override
    public Iterator<T> iterator() {
        return new Iterator<>() {
            @Override
            public boolean hasNext() {
                return await();
            }

            @Override
            public T next() {
                if (received.isEmpty() && !await()) {
                    throw new NoSuchElementException("the watch is closed");
                }
                return received.remove();
            }
        };
    }

    @Override
    public void close() {
        signal.abort(Errors.of(Reason.CLOSED, "the watch is closed"));
        signal.close();
    }
}
