package io.github.conclavehq.conclave.internal.call;

import io.github.conclavehq.conclave.AuthException;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.transport.Endpoints;
import io.github.conclavehq.conclave.internal.transport.Failure;
import io.github.conclavehq.conclave.internal.transport.PlainWaits;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Method;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Traffic;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** One request across its attempts, with the retry rules. It keeps its request ID until it is closed. */
public final class Call<O> implements AutoCloseable {
    /** How often a wait is resent, to keep its request ID alive. */
    private static final double RESEND_MS = 240_000;
    /** A shorter attempt would only make the outcome unknown. */
    private static final double MIN_ATTEMPT_MS = 50;
    /** How long before a request's timeout a node gives up, at most. */
    private static final double NODE_MARGIN_MS = 500;
    /** An attempt that fails after this part of its time has timed out. A node gives up a little before the client. */
    private static final double TIMED_OUT = 0.8;

    public final Request<O> request;
    private final Rpc rpc;
    private final Method method;
    private final Backoff backoff = new Backoff();
    private Signal signal;
    private double timeoutMs;
    private boolean blocks;
    private double waitMs;
    private boolean harmless;
    private RequestIds ids;
    private boolean replacedId;
    private boolean unknown;
    private @Nullable Time firstSent;
    private @Nullable ConclaveException last;
    private int misconfigured;
    /** Whether an attempt has lost time in the client's own queue. */
    private boolean queued;

    private volatile Time lastSent = Time.now();

    public Call(Rpc rpc, Request<O> request) {
        this.rpc = rpc;
        this.request = request;
        method = request.method();
        signal = rpc.closing;
        timeoutMs = rpc.config.timeoutMs();
        harmless = method.readOnly()
                || request instanceof Wire.CancelRequestRequest
                || request instanceof Wire.AbandonLeaseRequest;
        ids = rpc.ids;
    }

    /** Sets the signal that ends the call, instead of the client's close. */
    public Call<O> until(Signal end) {
        signal = end;
        return this;
    }

    public Call<O> timeout(double ms) {
        timeoutMs = ms;
        return this;
    }

    /** Declares that the node may not respond for a long time, so attempts have no timeout of their own. */
    public Call<O> blocking() {
        blocks = true;
        ids = rpc.waitIds;
        request.traffic = Traffic.WAIT;
        return this;
    }

    /** Like {@link #blocking()}, for a request that asks the node to wait for part of the call's time. */
    public Call<O> blocking(double ms) {
        waitMs = ms;
        return blocking();
    }

    /** Is for GrantLease. A copy of the process must not repeat its ID, and an unused lease expires by itself. */
    public Call<O> opensSession() {
        ids = new RequestIds();
        harmless = true;
        return this;
    }

    /** Reports whether an attempt without a response may have taken effect. */
    public boolean inDoubt() {
        return unknown;
    }

    /** Returns when the first attempt was sent, after any connection and login that it needed. */
    public Time firstSent() {
        return Objects.requireNonNull(firstSent);
    }

    public Time lastSent() {
        return lastSent;
    }

    public O run() {
        try (this) {
            return send();
        }
    }

    /** Like {@link #send}, but an interrupt only causes another attempt. Its flag is kept. */
    public O sendUninterruptibly() {
        double deadline = Time.ms() + timeoutMs;
        return Threads.uninterruptibly(() -> {
            try {
                return send();
            } catch (ConclaveException e) {
                timeoutMs = deadline - Time.ms();
                if (Errors.is(Errors.behind(e), Reason.INTERRUPTED) && timeoutMs > 0 && Thread.interrupted()) {
                    throw new InterruptedException();
                }
                throw e;
            }
        });
    }

    /** Sends the request until it has a response or cannot be retried. It can be called again after a failure. */
    public O send() {
        double began = Time.ms();
        double deadline = began + timeoutMs;
        if (method.namespaced() && request.namespace.isEmpty()) {
            request.namespace = rpc.namespace(signal, Math.min(timeoutMs, rpc.config.timeoutMs()));
        }
        if (method.identified() && request.requestId == null) {
            request.requestId = ids.begin();
        }
        while (true) {
            try {
                signal.check();
                if (Thread.currentThread().isInterrupted()) {
                    throw Errors.interrupted();
                }
                O response = attempt(began, deadline);
                if (response != null) {
                    return response;
                }
            } catch (ConclaveException ended) {
                throw unknown ? Errors.outcomeUnknown(ended) : ended;
            } catch (Failure rejected) {
                // A node returns these without looking up the outcome of an earlier attempt.
                throw unknown && rejected.error instanceof AuthException
                        ? Errors.outcomeUnknown(rejected.error)
                        : rejected.error;
            }
        }
    }

    /** Returns null if another attempt is due. It throws a Failure for a rejection, and any other end unchecked. */
    private @Nullable O attempt(double began, double deadline) throws Failure {
        Endpoints.Stay stay = rpc.endpoints.current();
        double sent = Time.ms();
        double shareMs = share(deadline - sent);
        Signal scope = blocks ? new Signal(signal, stay.left()) : signal;
        Failure failure;
        try {
            if (blocks) {
                scope.abortAfter(rpc.threads, RESEND_MS, Errors::timedOut);
            }
            return rpc.attempt(stay.node(), request, scope, shareMs, this::leftWait, this::sending);
        } catch (Failure e) {
            failure = e;
        } finally {
            if (blocks) {
                scope.close();
            }
        }
        unknown |= failure.unknown && !harmless;
        if (Errors.is(failure.error, Reason.NO_QUORUM, Reason.SHUTTING_DOWN, Reason.OVERLOADED, Reason.INTERNAL)) {
            leftWait();
        }
        if (Errors.is(failure.error, Reason.NOT_OWNER) && replaceId()) {
            rpc.logRetry(method, failure, false);
            return null;
        }
        // A node returns these before it looks up the outcome of earlier attempts, and they can pass.
        boolean early =
                unknown && Errors.is(failure.error, Reason.NO_SPACE, Reason.QUOTA_EXCEEDED, Reason.NOT_UPGRADED);
        if (!failure.retryable() && !early) {
            throw failure;
        }
        if (unknown && !method.identified()) {
            throw failure.error;
        }
        if (scope.aborted() || Thread.currentThread().isInterrupted()) {
            return null;
        }
        if (blocks && Time.ms() - sent > 1000) {
            backoff.reset();
        }
        queued |= failure.queued;
        boolean timedOut = Time.ms() - sent > TIMED_OUT * shareMs;
        if (failure.failOver && !(timedOut && hadTooLittleTime(failure, sent, deadline))) {
            rpc.endpoints.failOver(stay.node());
        }
        pause(failure, began, deadline);
        return null;
    }

    /**
     * Reports whether a timeout says nothing about the node. A failover would reopen all waits, and make more calls
     * late. The time for connecting excuses only a node that responded, or a slow handshake would hide a silent one.
     */
    private boolean hadTooLittleTime(Failure failure, double attemptBegan, double deadline) {
        double leftMs = deadline - (failure.reportedTimeout ? Time.ms() - lastSent.ageMs() : attemptBegan);
        return blocks ? leftMs < waitMs + NODE_MARGIN_MS : queued;
    }

    /** Waits before the next attempt, or throws if there is none. */
    private void pause(Failure failure, double began, double deadline) {
        int nodes = rpc.endpoints.all.size();
        // A node without a quorum explains more than one that cannot be reached.
        if (last == null || !Errors.is(last, Reason.NO_QUORUM) || !Errors.is(failure.error, Reason.UNAVAILABLE)) {
            last = Errors.is(failure.error, Reason.OUTCOME_UNKNOWN)
                    ? Errors.of(Reason.UNAVAILABLE, "the call timed out: " + failure.getMessage())
                    : failure.error;
        }
        misconfigured = failure.misconfigured ? misconfigured + 1 : 0;
        if (misconfigured >= nodes) {
            throw last;
        }
        double delay = backoff.next(failure.failOver ? nodes - 1 : 0);
        if (delay > 0) {
            delay = Math.max(delay, (double) failure.error.retryAfter().toMillis());
        }
        rpc.logRetry(method, failure, backoff.failures() >= nodes && Time.ms() - began > 1000);
        double left = deadline - Time.ms();
        boolean over = delay + MIN_ATTEMPT_MS > left;
        signal.pause(over ? left : delay);
        if (over && !signal.aborted()) {
            throw last;
        }
    }

    /** Returns the timeout of an attempt. Half of the time is kept for other nodes, as this one may be silent. */
    private double share(double leftMs) {
        if (blocks || !(method.identified() || harmless)) {
            return leftMs;
        }
        double share = rpc.endpoints.all.size() > 1 ? leftMs / 2 : leftMs;
        return Math.min(Math.max(share, MIN_ATTEMPT_MS), Rpc.ATTEMPT_TIMEOUT_MS);
    }

    private void sending() {
        lastSent = Time.now();
        if (firstSent == null) {
            firstSent = lastSent;
        }
    }

    /** A node can reject a blocking call after it has joined the wait queue. The wait then continues. */
    private void leftWait() {
        unknown |= blocks && !harmless;
    }

    /**
     * Handles NOT_OWNER, and reports whether the request has a new ID. One that may have taken effect keeps its ID,
     * because a new one could apply it twice.
     */
    private boolean replaceId() {
        if (request.requestId == null || replacedId) {
            return false; // the error is about a session
        }
        ids.retire(request.requestId);
        if (unknown) {
            return false;
        }
        request.requestId = ids.begin();
        replacedId = true;
        return true;
    }

    @Override
    public void close() {
        if (request.requestId != null) {
            ids.end(request.requestId);
        }
        PlainWaits.leave(request);
    }
}
