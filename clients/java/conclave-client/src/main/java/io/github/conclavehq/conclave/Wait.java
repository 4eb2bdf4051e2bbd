package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.session.Acquisition;
import io.github.conclavehq.conclave.internal.session.GrantState;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.session.Seats;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import java.time.Duration;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** One request for a lock, a term, a round or a count, with its time limit. */
final class Wait implements AutoCloseable {
    /** The longest timeout that the server accepts. */
    private static final double MAX_SERVER_WAIT_MS = 600_000;
    /** How long after the timeout the client gives up if the server has not responded. */
    private static final double SLACK_MS = 1000;
    /** The minimum time for opening a session, which may include a TLS handshake and a login. */
    private static final double MIN_OPEN_MS = 5000;

    final Signal signal;
    private final Leases leases;
    private final List<String> subjects;
    private final String what;
    private final double timeoutMs;
    private final double deadline;
    private List<String> reserved = List.of();

    /** A grant that is held, and its seat. */
    record Won(GrantState state, Seats.Seat seat) {}

    /** The subjects name its seat and its errors. It also ends with the signal to a block in which it runs. */
    Wait(Leases leases, List<String> subjects, double timeoutMs, Signal end) {
        this.leases = leases;
        this.subjects = subjects;
        what = String.join(" and ", subjects);
        this.timeoutMs = timeoutMs;
        deadline = Time.ms() + timeoutMs;
        signal = Block.within(end);
    }

    /** Reports whether the request joins the wait queue. */
    boolean blocks() {
        return timeoutMs > 0;
    }

    double leftMs() {
        return Math.max(1, deadline - Time.ms());
    }

    boolean forever() {
        return leftMs() > MAX_SERVER_WAIT_MS;
    }

    /** Returns the timeout for the server. */
    @Nullable
    Duration duration() {
        return blocks() && !forever() ? Time.duration(leftMs()) : null;
    }

    ConclaveException timedOut() {
        return Errors.of(Reason.WAIT_TIMEOUT, what + ": the wait timed out after " + (long) timeoutMs + " ms");
    }

    /** Makes it use a shared session in which no other request has its subjects. */
    Wait asParty() {
        reserved = subjects;
        return this;
    }

    /** Sends a request for grants in the application's session, or else in a shared one. */
    Won acquire(@Nullable Session session, long ttlMs, boolean shared, Function<Lease, Acquisition.Plan<?>> plan) {
        return inSession(session, ttlMs, shared, (lease, seat) -> acquire(lease, seat, plan));
    }

    /** Sends a request that grants nothing, and returns its response. */
    <O> O await(@Nullable Session session, Function<Lease, Request<O>> request) {
        return inSession(session, 0, false, (lease, seat) -> {
            O response = new Acquisition<>(lease, seat, new Acquisition.Plan<>(request.apply(lease), blocks()))
                    .run(signal, Block::checkGrants)
                    .response();
            seat.close();
            return response;
        });
    }

    private <T> T inSession(
            @Nullable Session session, long ttlMs, boolean shared, BiFunction<Lease, Seats.Seat, T> send) {
        try {
            return send(session, ttlMs, shared, send);
        } catch (ConclaveException e) {
            throw Errors.about(e, what);
        }
    }

    private <T> T send(@Nullable Session session, long ttlMs, boolean shared, BiFunction<Lease, Seats.Seat, T> send) {
        if (session != null) {
            Lease lease = session.lease;
            startTimer();
            try (Signal scope = new Signal(signal, lease.lifetime)) {
                return send.apply(lease, lease.seats.take(subjects, shared, scope));
            }
        }
        Lease.Settings settings = leases.settings(ttlMs);
        double began = Time.ms();
        while (true) {
            double openMs =
                    Math.min(leases.rpc.config.timeoutMs(), blocks() ? Math.max(leftMs(), MIN_OPEN_MS) : Time.FOREVER);
            Leases.Reservation reservation = leases.share(settings, reserved, signal, openMs);
            try {
                startTimer();
                return send.apply(reservation.lease(), reservation.seat());
            } catch (ConclaveException e) {
                if (!reservation.hadEnded(e) || signal.aborted() || Time.ms() - began > Rpc.ATTEMPT_TIMEOUT_MS) {
                    throw e;
                }
                leases.rpc.log.debug(reservation.lease() + " has ended; using another");
            }
        }
    }

    private void startTimer() {
        signal.abortAfter(leases.rpc.threads, blocks() ? leftMs() + SLACK_MS : Time.FOREVER, this::timedOut);
    }

    private Won acquire(Lease lease, Seats.Seat seat, Function<Lease, Acquisition.Plan<?>> plan) {
        List<GrantState> all = new Acquisition<>(lease, seat, plan.apply(lease))
                .run(signal, Block::checkGrants)
                .grants();
        GrantState state = all.get(0);
        if (all.size() > 1) { // their hold releases the others if one is already lost
            state.adopt(all.subList(1, all.size()));
        } else if (!state.held()) {
            state.releaseLost();
            seat.close();
            state.lifetime.check();
        }
        return new Won(state, seat);
    }

    @Override
    public void close() {
        signal.close();
    }
}
