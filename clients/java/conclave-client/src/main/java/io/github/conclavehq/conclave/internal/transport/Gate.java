package io.github.conclavehq.conclave.internal.transport;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * Bounds the requests that have a connection of their own. Waits and streams take turns if there are too many, because
 * one that is held back may be the one that can end the others.
 */
final class Gate {
    private static final ConclaveException TURN_OVER =
            Errors.of(Reason.UNAVAILABLE, "another wait needs the connection");

    private final Threads threads;
    private final int limit;
    private final double turnMs;
    /** Each is in the order of arrival. New requests go first, because most of them do not have to wait. */
    private final Set<Turn> fresh = new LinkedHashSet<>();

    private final Set<Turn> resumed = new LinkedHashSet<>();
    private final Set<Turn> admitted = new LinkedHashSet<>();
    private boolean scheduled;

    private record Turn(Request<?> request, Signal signal, CompletableFuture<Double> admittedAt) {}

    /** A request is ended after {@code turnMs} if another needs its connection. */
    Gate(Threads threads, int limit, double turnMs) {
        this.threads = threads;
        this.limit = limit;
        this.turnMs = turnMs;
    }

    /** Reports whether a gate has aborted a signal. */
    static boolean ended(Signal signal) {
        return signal.aborted() && signal.reason() == TURN_OVER;
    }

    /** Waits for a permit, which the request has until its signal aborts. It reports whether it had to wait. */
    boolean enter(Request<?> request, Signal signal) throws Failure {
        Turn turn = new Turn(request, signal, new CompletableFuture<>());
        synchronized (this) {
            (request.resumed ? resumed : fresh).add(turn);
            advance();
        }
        signal.listen(reason -> leave(turn));
        boolean waits = !turn.admittedAt().isDone();
        try {
            if (!waits || signal.await(turn.admittedAt(), Time.FOREVER)) {
                return waits;
            }
        } catch (ConclaveException e) {
            signal.abort(e); // the caller sees the flag of the interrupt
        }
        throw Failure.resumable("all " + limit + " connections are in use", false);
    }

    private synchronized void leave(Turn turn) {
        fresh.remove(turn);
        resumed.remove(turn);
        admitted.remove(turn);
        advance();
    }

    private boolean hasWaiters() {
        return !fresh.isEmpty() || !resumed.isEmpty();
    }

    private void advance() {
        while (hasWaiters() && admitted.size() < limit) {
            Set<Turn> queue = fresh.isEmpty() ? resumed : fresh;
            Turn turn = queue.iterator().next();
            queue.remove(turn);
            admitted.add(turn);
            turn.admittedAt().complete(Time.ms());
        }
        if (hasWaiters() && !scheduled && turnMs != Time.FOREVER) {
            scheduled = true;
            threads.after(admitted.iterator().next().admittedAt().join() + turnMs - Time.ms(), this::evict);
        }
    }

    /** Ends the oldest turn if it is over and another request still waits. */
    private void evict() {
        Turn oldest;
        synchronized (this) {
            oldest = hasWaiters() ? admitted.iterator().next() : null;
        }
        if (oldest != null && Time.ms() - oldest.admittedAt().join() >= turnMs) {
            oldest.request().resumed = true;
            oldest.signal().abort(TURN_OVER);
        }
        synchronized (this) {
            scheduled = false;
            advance();
        }
    }
}
