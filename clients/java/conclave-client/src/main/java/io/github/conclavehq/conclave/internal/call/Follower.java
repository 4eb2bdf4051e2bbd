package io.github.conclavehq.conclave.internal.call;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.transport.Endpoints;
import io.github.conclavehq.conclave.internal.transport.Failure;
import io.github.conclavehq.conclave.internal.transport.SharedStream;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Traffic;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Reads a stream, and reopens it with a new request whenever it breaks. One thread at a time uses it. */
public final class Follower<O> implements AutoCloseable {
    private final Rpc rpc;
    private final Supplier<Request<O>> requests;
    private final Signal signal;
    private final double idleMs;
    private final Backoff backoff = new Backoff();
    private @Nullable SharedStream<O> stream;
    private Endpoints.Stay stay;
    private double openedAt;
    private int misconfigured;
    private boolean first;
    private Runnable broken = () -> {};

    /**
     * The stream is reopened after {@code idleMs} without a message. If that is forever, it relies on other calls to
     * detect a silent node.
     */
    public Follower(Rpc rpc, Supplier<Request<O>> requests, Signal signal, double idleMs) {
        this.rpc = rpc;
        this.requests = requests;
        this.signal = signal;
        this.idleMs = idleMs;
        stay = rpc.endpoints.current();
    }

    /** Sets what runs whenever the stream ends. */
    public void onBreak(Runnable listener) {
        broken = listener;
    }

    /** Reports whether the last message was the first of its connection. */
    public boolean wasFirst() {
        return first;
    }

    public O next() {
        while (true) {
            signal.check();
            if (Thread.currentThread().isInterrupted()) {
                throw Errors.interrupted();
            }
            first = stream == null;
            try {
                return stream == null ? open() : stream.next(idleMs);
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
        rpc.checkSandbox(stay.node());
        openedAt = Time.ms();
        request.traffic = Traffic.WAIT;
        SharedStream<O> opened = new SharedStream<>(stay.node(), rpc.threads, request, signal, stay.left());
        stream = opened;
        double timeoutMs = idleMs == Time.FOREVER ? idleMs : Rpc.ATTEMPT_TIMEOUT_MS;
        Credentials.Attempt<O> open = (token, leftMs) -> opened.open(token, timeoutMs);
        return rpc.credentials.authorize(stay.node(), opened.signal, timeoutMs, () -> {}, open);
    }

    private void recover(Failure failure) {
        int nodes = rpc.endpoints.all.size();
        if (!first && Time.ms() - openedAt > 1000) {
            backoff.reset();
        }
        misconfigured = failure.misconfigured ? misconfigured + 1 : 0;
        // A stream can outlive its token. Reopening it logs in again.
        boolean resumable = failure.retryable()
                || Errors.is(failure.error, Reason.RESYNC)
                || (!first && Errors.is(failure.error, Reason.UNAUTHENTICATED));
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
        broken.run();
        if (stream != null) {
            stream.close();
            stream = null;
        }
    }
}
