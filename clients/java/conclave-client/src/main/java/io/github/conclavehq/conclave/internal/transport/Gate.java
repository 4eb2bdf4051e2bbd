package io.github.conclavehq.conclave.internal.transport;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * Bounds the requests that have a connection of their own. Waits and streams take turns if there are too many, because
 * one that is held back may be the one that can end the others.
 */
final class Gate {
    /** More TLS handshakes at once would all be slow, and take the CPU from calls and renewals. */
    private static final int MAX_CONNECTING = 8;

    private static final double TICK_MS = 250;
    /** Each turn that ends costs a new connection. */
    private static final int MAX_EVICTIONS_PER_TICK = 32;
    /** New requests go first, because few of them have to wait. Only so many in a row pass a resumed one. */
    private static final int MAX_OVERTAKES = 3;

    private static final ConclaveException TURN_OVER =
            Errors.of(Reason.UNAVAILABLE, "another wait needs the connection");

    private final Threads threads;
    private final int limit;
    private final double turnMs;
    private final double connectMs;
    /** Each is in the order of arrival. */
    private final Set<Permit> fresh = new LinkedHashSet<>();

    private final Set<Permit> resumed = new LinkedHashSet<>();
    /** The admitted requests, oldest first, with the time at which each entered that state. */
    private final Map<Permit, Double> connecting = new LinkedHashMap<>();

    private final Map<Permit, Double> running = new LinkedHashMap<>();
    private int overtakes;
    private boolean scheduled;

    /** A request's right to a connection, which it has until its signal aborts. */
    final class Permit {
        private final Request<?> request;
        private final Signal signal;
        private final CompletableFuture<Boolean> admitted = new CompletableFuture<>();

        private Permit(Request<?> request, Signal signal) {
            this.request = request;
            this.signal = signal;
        }

        /** Begins the request's turn, and lets the next one connect. */
        void connected() {
            begin(this);
        }

        private void evict() {
            request.resumed = true;
            signal.abort(TURN_OVER);
        }
    }

    /**
     * A request is ended {@code turnMs} after it has connected, if another needs its connection. It counts as connected
     * after {@code connectMs} at the latest, because its node may be silent.
     */
    Gate(Threads threads, int limit, double turnMs, double connectMs) {
        this.threads = threads;
        this.limit = limit;
        this.turnMs = turnMs;
        this.connectMs = connectMs;
    }

    /** Reports whether a gate has aborted a signal. */
    static boolean ended(Signal signal) {
        return signal.aborted() && signal.reason() == TURN_OVER;
    }

    /** Waits until the request may connect. After a failure, the caller must abort the signal. */
    Permit enter(Request<?> request, Signal signal, double maxWaitMs) throws Failure {
        Permit permit = new Permit(request, signal);
        List<Permit> over;
        synchronized (this) {
            (request.resumed ? resumed : fresh).add(permit);
            advance();
            // A lone new request, such as one for a free lock, does not wait for the next tick.
            over = olderThan(running, turnMs, fresh.equals(Set.of(permit)) ? 1 : 0);
        }
        signal.listen(reason -> leave(permit));
        over.forEach(Permit::evict);
        try {
            if (permit.admitted.isDone() || signal.await(permit.admitted, maxWaitMs)) {
                return permit;
            }
        } catch (ConclaveException e) {
            signal.abort(e); // the caller sees the flag of the interrupt
        }
        Failure failure = Failure.resumable("this client's connections are all in use", false);
        failure.queued = true;
        throw failure;
    }

    private synchronized void begin(Permit permit) {
        if (connecting.remove(permit) != null) {
            running.put(permit, Time.ms());
            advance();
        }
    }

    private synchronized void leave(Permit permit) {
        fresh.remove(permit);
        resumed.remove(permit);
        connecting.remove(permit);
        running.remove(permit);
        advance();
    }

    private int waiting() {
        return fresh.size() + resumed.size();
    }

    private void advance() {
        while (waiting() > 0 && connecting.size() < MAX_CONNECTING && connecting.size() + running.size() < limit) {
            boolean resumes = fresh.isEmpty() || (overtakes == MAX_OVERTAKES && !resumed.isEmpty());
            overtakes = resumes || resumed.isEmpty() ? 0 : overtakes + 1;
            Set<Permit> queue = resumes ? resumed : fresh;
            Permit permit = queue.iterator().next();
            queue.remove(permit);
            connecting.put(permit, Time.ms());
            permit.admitted.complete(true);
        }
        if (waiting() > 0 && !scheduled) {
            scheduled = true;
            threads.after(TICK_MS, this::tick);
        }
    }

    /** Ends the oldest turns, but none while earlier ones are being replaced. So a busy process takes fewer turns. */
    private void tick() {
        List<Permit> over;
        synchronized (this) {
            olderThan(connecting, connectMs, MAX_CONNECTING).forEach(this::begin);
            over = olderThan(running, turnMs, connecting.isEmpty() ? Math.min(waiting(), MAX_EVICTIONS_PER_TICK) : 0);
            scheduled = false;
            advance();
        }
        over.forEach(Permit::evict);
    }

    private static List<Permit> olderThan(Map<Permit, Double> since, double ms, int most) {
        double now = Time.ms();
        return since.entrySet().stream()
                .limit(most)
                .takeWhile(entry -> now - entry.getValue() >= ms)
                .map(Map.Entry::getKey)
                .toList();
    }
}
