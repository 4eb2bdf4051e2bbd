package io.github.conclavehq.conclave.internal.transport;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.internal.error.Signal;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/** Bounds the calls that have a connection of their own, and admits them in order. */
final class Gate {
    private final int limit;
    private final Set<CompletableFuture<Boolean>> waiting = new LinkedHashSet<>();
    private int admitted;

    Gate(int limit) {
        this.limit = limit;
    }

    /** Waits until a call may connect. It counts until the signal aborts, which the caller must ensure in any case. */
    void enter(Signal signal, double maxWaitMs) throws Failure {
        CompletableFuture<Boolean> turn = new CompletableFuture<>();
        synchronized (this) {
            waiting.add(turn);
            advance();
        }
        signal.listen(reason -> leave(turn));
        try {
            if (turn.isDone() || signal.await(turn, maxWaitMs)) {
                return;
            }
        } catch (ConclaveException e) {
            signal.abort(e); // the caller sees the flag of the interrupt
        }
        Failure failure = Failure.resumable("this client's connections are all in use", false);
        failure.queued = true;
        throw failure;
    }

    private synchronized void leave(CompletableFuture<Boolean> turn) {
        if (!waiting.remove(turn)) {
            admitted--;
            advance();
        }
    }

    private void advance() {
        for (; admitted < limit && !waiting.isEmpty(); admitted++) {
            CompletableFuture<Boolean> next = waiting.iterator().next();
            waiting.remove(next);
            next.complete(true);
        }
    }
}
