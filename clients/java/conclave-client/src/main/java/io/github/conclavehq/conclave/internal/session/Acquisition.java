package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.AuthException;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.call.Call;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** A request for grants. If it fails, it leaves neither a wait nor a grant behind, and frees its seat. */
public final class Acquisition<O> {
    /** How long a failed request waits for its cleanup, which then continues in the background. */
    private static final double UNDO_WAIT_MS = 1000;

    private final Lease lease;
    private final Seats.Seat seat;
    private final Plan<O> plan;
    private final Call<O> call;

    /** What to send. {@code lost} reads that field of a response, and {@code release} gives a grant back. */
    public record Plan<O>(
            Request<O> request,
            boolean waits,
            Function<O, List<GrantKey>> keys,
            Predicate<O> lost,
            Function<GrantKey, Request<?>> release) {
        /** Is for a request that grants nothing. */
        public Plan(Request<O> request, boolean waits) {
            this(request, waits, response -> List.of(), response -> false, key -> request);
        }
    }

    /** A response with its grants, of which some may already be lost. */
    public record Result<O>(O response, List<GrantState> grants, Time sent, Time received) {}

    public Acquisition(Lease lease, Seats.Seat seat, Plan<O> plan) {
        this.lease = lease;
        this.seat = seat;
        this.plan = plan;
        call = new Call<>(lease.rpc, plan.request());
        if (plan.waits()) {
            call.blocking().timeout(Time.FOREVER);
        }
    }

    /** Sends the request. If {@code check} throws once the grants have arrived, they are given back. */
    public Result<O> run(Signal signal, Runnable check) {
        O response = null;
        try (Signal scope = new Signal(signal, lease.lifetime)) {
            lease.check();
            response = send(scope);
            Time received = Time.now();
            List<GrantState> grants = admit(response, scope, check);
            call.close();
            seat.granted = true;
            return new Result<>(response, grants, call.firstSent(), received);
        } catch (ConclaveException e) {
            if (!signal.aborted()) { // its reason may be about another session
                lease.loseIfGone(e);
            }
            // The outcome of a request that is undone is not unknown.
            ConclaveException failure = signal.aborted() ? Errors.copy(signal.reason()) : Errors.behind(e);
            failure = lease.alive() ? failure : Errors.copy(lease.lifetime.reason());
            seat.leaving = true;
            boolean over = Errors.info(e) != null && Errors.is(e, Reason.WAIT_TIMEOUT, Reason.WAIT_CANCELED);
            if (lease.valid() && (response != null || (call.inDoubt() && !over))) {
                lease.rpc.threads.run(this::undo);
                Threads.join(seat.freed, UNDO_WAIT_MS);
            } else {
                call.close();
                seat.close();
            }
            throw failure;
        }
    }

    private O send(Signal scope) {
        CompletableFuture<@Nullable Object> done = new CompletableFuture<>();
        if (plan.request() instanceof Wire.EnterBarrierRequest) {
            lease.keeper.renewEarly(Time.ms(), done); // the round may wait for a renewal (guarantee W8)
        }
        try {
            return call.until(scope).send();
        } finally {
            done.complete(null);
        }
    }

    /**
     * Records the grants of a response, and confirms those that may be outdated: a resent request gets the first
     * response even after a break, and a renewal that passed a slow response has not checked its grants.
     */
    private List<GrantState> admit(O response, Signal signal, Runnable check) {
        List<GrantKey> keys = plan.keys().apply(response);
        if (keys.stream().anyMatch(key -> key.token() <= 0)) {
            throw Errors.of(Reason.INTERNAL, "the response has no valid fencing token");
        }
        List<GrantState> grants = keys.stream()
                .map(key -> lease.grants.add(key, plan.release().apply(key)))
                .toList();
        boolean slow = call.lastSent().ageMs() > Deadline.slackMs(lease.settings.ttlMs());
        List<GrantState> doubtful = grants.stream()
                .filter(grant -> plan.lost().test(response) || (slow && lease.keeper.mayFollow(grant.key.token())))
                .toList();
        try {
            lease.grants.confirm(doubtful, signal, Time.FOREVER);
            lease.check();
            check.run();
        } catch (ConclaveException e) {
            grants.forEach(grant -> grant.end(Errors.RELEASED));
            throw e;
        }
        if (!grants.isEmpty()) {
            lease.grants.watch();
        }
        return grants;
    }

    /** Ends the wait of an abandoned request, or gives up what it was granted. */
    private void undo() {
        try (seat;
                call) {
            if (plan.request() instanceof Wire.TxnRequest) {
                returnClaims();
            } else {
                lease.cancel(plan.request());
            }
        } catch (ConclaveException e) {
            lease.giveUp(plan.request().method().name() + " could not be undone", e);
        }
    }

    /** The acks of a transaction cannot be undone, so this resends it to learn which jobs it has claimed. */
    private void returnClaims() {
        List<GrantKey> claims = List.of();
        try {
            claims = plan.keys()
                    .apply(call.until(lease.validity).timeout(Time.FOREVER).send());
        } catch (ConclaveException e) {
            lease.loseIfGone(e);
            if (e instanceof AuthException
                    || Errors.isOutage(e)
                    || Errors.is(e, Reason.INTERNAL, Reason.UNIMPLEMENTED)) {
                throw e; // these are the results of an attempt, and not of the request
            }
        }
        for (GrantKey claim : claims) {
            try {
                lease.call(plan.release().apply(claim), Time.FOREVER);
            } catch (ConclaveException e) {
                if (!Errors.isGone(e)) {
                    throw e;
                }
            }
        }
    }
}
