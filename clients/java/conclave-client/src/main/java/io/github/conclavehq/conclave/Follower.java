package io.github.conclavehq.conclave;

import java.util.Objects;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Reads a stream, and reopens it with a new request whenever it breaks. One thread at a time uses it. */
final class Follower<O> implements AutoCloseable {
    private final Rpc rpc;
    private final Supplier<Request<O>> requests;
    private final Signal signal;
    private final double idleMs;
    private final Backoff backoff = new Backoff();
    private @Nullable ServerStream<O> stream;
    private Endpoints.Stay stay;
    private double openedAt;
    private int misconfigured;
    private boolean first;

    /**
     * The stream is reopened after {@code idleMs} without a message. If that is forever, it relies on other calls to
     * detect a silent node.
     */
    Follower(Rpc rpc, Supplier<Request<O>> requests, Signal signal, double idleMs) {
        this.rpc = rpc;
        this.requests = requests;
        this.signal = signal;
        this.idleMs = idleMs;
        stay = rpc.endpoints.current();
    }

    /** Reports whether the last message was the first of its connection. */
    boolean wasFirst() {
        return first;
    }

    O next() {
        while (true) {
            signal.check();
            if (Thread.currentThread().isInterrupted()) {
                throw Errors.interrupted();
            }
            first = stream == null;
            try {
                O message = stream == null ? open() : read(stream);
                Objects.requireNonNull(stream).signal.abortAfter(rpc.threads, Time.FOREVER, Errors::timedOut);
                return message;
            } catch (Failure failure) {
                close();
                if (!signal.aborted()
                        && !stay.left().aborted()
                        && !Thread.currentThread().isInterrupted()) {
                    recover(failure);
                }
            } catch (ConclaveException e) {
                close();
                throw e;
            }
        }
    }

    private O open() throws Failure {
        Request<O> request = requests.get();
        request.namespace = rpc.namespace(signal, Time.FOREVER);
        stay = rpc.endpoints.current();
        openedAt = Time.ms();
        ServerStream<O> opened = new ServerStream<>(stay.node(), request, signal, stay.left());
        stream = opened;
        opened.signal.abortAfter(
                rpc.threads, idleMs == Time.FOREVER ? idleMs : Rpc.ATTEMPT_TIMEOUT_MS, Errors::timedOut);
        Credentials.Attempt<O> open = (token, timeoutMs) -> opened.open(token, () -> true);
        return rpc.credentials.authorize(stay.node(), opened.signal, Time.FOREVER, () -> {}, open);
    }

    private O read(ServerStream<O> open) throws Failure {
        open.signal.abortAfter(rpc.threads, idleMs, Errors::timedOut);
        return open.next();
    }

    private void recover(Failure failure) {
        int nodes = rpc.endpoints.all.size();
        if (!first && Time.ms() - openedAt > 1000) {
            backoff.reset();
        }
        misconfigured = failure.misconfigured ? misconfigured + 1 : 0;
        // A stream can outlive its token. Reopening it logs in again.
        boolean resumable = failure.retryable()
                || failure.error.is(Reason.RESYNC)
                || (!first && failure.error.is(Reason.UNAUTHENTICATED));
        if (!resumable || misconfigured >= nodes) {
            throw failure.error;
        }
        // If a background stream opens at no node, more failovers would only disturb other calls.
        if (failure.failOver && (idleMs != Time.FOREVER || backoff.failures() < nodes)) {
            rpc.endpoints.failOver(stay.node());
        }
        rpc.logRetry(requests.get().method(), failure, backoff.failures() >= nodes + 4);
        signal.pause(Math.max(
                backoff.next(nodes - 1), (double) failure.error.retryAfter().toMillis()));
    }

    @Override
    public void close() {
        if (stream != null) {
            stream.close();
            stream = null;
        }
    }
}
