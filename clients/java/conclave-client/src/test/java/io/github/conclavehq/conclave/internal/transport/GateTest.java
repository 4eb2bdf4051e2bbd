package io.github.conclavehq.conclave.internal.transport;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class GateTest {
    private final Threads threads = new Threads();
    private final Signal end = new Signal();

    private record Entrant(Signal signal, FutureTask<Gate.Permit> permit) {
        Gate.Permit admitted() throws Exception {
            return permit.get(30, SECONDS);
        }
    }

    @AfterEach
    void endRequests() {
        end.abort(Errors.RELEASED);
    }

    /** Returns once the request is admitted or queued. */
    private Entrant enter(Gate gate, boolean resumed) {
        Wire.WaitJobRequest request = new Wire.WaitJobRequest();
        request.resumed = resumed;
        Signal signal = new Signal(end);
        FutureTask<Gate.Permit> permit = new FutureTask<>(() -> gate.enter(request, signal, Time.FOREVER));
        Thread thread = new Thread(permit);
        thread.start();
        while (!permit.isDone() && thread.getState() != Thread.State.TIMED_WAITING) {
            Thread.yield();
        }
        return new Entrant(signal, permit);
    }

    @Test
    void aTurnBeginsWhenItsRequestHasConnected() throws Exception {
        Gate gate = new Gate(threads, 1, 1, Time.FOREVER);
        Entrant first = enter(gate, false);
        Entrant second = enter(gate, false);
        assertThrows(TimeoutException.class, () -> second.permit().get(600, MILLISECONDS));
        first.admitted().connected();
        second.admitted();
        assertTrue(Gate.ended(first.signal()));
    }

    @Test
    void fewRequestsConnectAtOnce() throws Exception {
        Gate gate = new Gate(threads, 100, Time.FOREVER, Time.FOREVER);
        List<Gate.Permit> permits = new ArrayList<>();
        for (int i = 0; i < 8; i++) {
            permits.add(gate.enter(new Wire.WaitJobRequest(), new Signal(end), Time.FOREVER));
        }
        Entrant next = enter(gate, false);
        assertFalse(next.permit().isDone());
        permits.get(0).connected();
        next.admitted();
    }

    @Test
    void aRequestThatNeverConnectsGivesWay() throws Exception {
        Gate gate = new Gate(threads, 1, 1, 1);
        Entrant silent = enter(gate, false);
        enter(gate, false).admitted();
        assertTrue(Gate.ended(silent.signal()));
    }

    @Test
    void aLoneNewRequestEndsATurnAtOnce() throws Exception {
        Gate gate = new Gate(threads, 1, 0, Time.FOREVER);
        Entrant first = enter(gate, false);
        first.admitted().connected();
        assertTrue(enter(gate, false).permit().isDone());
        assertTrue(Gate.ended(first.signal()));
    }

    @Test
    void aRequestLeavesTheQueueWithoutBlamingTheNode() throws Exception {
        Gate gate = new Gate(threads, 1, Time.FOREVER, Time.FOREVER);
        enter(gate, false).admitted();
        Failure failure = assertThrows(Failure.class, () -> gate.enter(new Wire.WaitJobRequest(), new Signal(end), 10));
        assertTrue(failure.queued && failure.retryable());
        assertFalse(failure.failOver || failure.unknown);
    }

    @Test
    void newRequestsDoNotStarveAResumedOne() throws Exception {
        Gate gate = new Gate(threads, 1, Time.FOREVER, Time.FOREVER);
        Entrant current = enter(gate, false);
        Entrant resumed = enter(gate, true);
        for (int overtaken = 0; overtaken < 3; overtaken++) {
            Entrant fresh = enter(gate, false);
            current.signal().abort(Errors.RELEASED);
            fresh.admitted();
            current = fresh;
        }
        Entrant late = enter(gate, false);
        current.signal().abort(Errors.RELEASED);
        resumed.admitted();
        assertFalse(late.permit().isDone());
    }
}
