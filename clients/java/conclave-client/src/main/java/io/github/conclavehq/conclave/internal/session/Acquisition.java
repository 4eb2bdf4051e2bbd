package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.AuthException;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.call.Call;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** A request for grants. If it fails, it leaves neither a wait nor a grant behind, and frees its seat. */
public final class Acquisition<O> {
    /** How long a failed request waits for its cleanup, which then continues in the background. */
    private static final double UNDO_WAIT_MS = 1000;

    private static final double CANCEL_INTERVAL_MS = 50;

    private final Lease lease;
    private final Seats.Seat seat;
    private final Plan<O> plan;
    private final Call<O> call;

    /**
     * What to send. {@code cancel} leaves the wait queue, and is null if the request does not wait. {@code release}
     * gives a grant back.
     */
    public record Plan<O>(
            Request<O> request,
            @Nullable Supplier<Request<?>> cancel,
            Function<O, List<GrantKey>> keys,
            Function<GrantKey, Request<?>> release) {}

    /** A response with its grants, of which some may already be lost. */
    public record Result<O>(O response, List<GrantState> grants, Time sent, Time received) {}

    public Acquisition(Lease lease, Seats.Seat seat, Plan<O> plan) {
        this.lease = lease;
        this.seat = seat;
        this.plan = plan;
        call = new Call<>(lease.rpc, plan.request());
        if (plan.cancel() != null) {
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
            List<GrantState> grants = admit(plan.keys().apply(response), scope, check);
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
            O known = response;
            seat.leaving = true;
            if (lease.valid() && (known != null || Errors.is(e, Reason.OUTCOME_UNKNOWN))) {
                lease.rpc.threads.run(() -> undo(known));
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
    private List<GrantState> admit(List<GrantKey> keys, Signal signal, Runnable check) {
        if (keys.stream().anyMatch(key -> key.token() <= 0)) {
            throw Errors.of(Reason.INTERNAL, "the response has no valid fencing token");
        }
        List<GrantState> grants = keys.stream()
                .map(key -> lease.grants.add(key, plan.release().apply(key)))
                .toList();
        boolean slow = call.firstSent().ageMs() > Deadline.slackMs(lease.settings.ttlMs());
        List<GrantState> doubtful = grants.stream()
                .filter(grant -> call.inDoubt() || (slow && lease.keeper.mayFollow(grant.key.token())))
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

    /** Learns the outcome of an abandoned request, and releases what it has granted. */
    private void undo(@Nullable O known) {
        try (seat;
                call) {
            try {
                plan.keys().apply(known != null ? known : withdraw()).forEach(this::giveBack);
            } catch (ConclaveException e) {
                lease.loseIfGone(e);
                if (Errors.is(Errors.behind(e), Reason.PERMISSION_DENIED) && leftNothing()) {
                    return;
                }
                // These are the results of an attempt, and not of the request.
                if (e instanceof AuthException
                        || Errors.isOutage(e)
                        || Errors.is(e, Reason.INTERNAL, Reason.UNIMPLEMENTED)) {
                    lease.giveUp("a request for " + seat.name + " could not be undone", e);
                }
            }
        }
    }

    /** Cancels a wait whose resend was denied, and reports whether the session has nothing from it. */
    private boolean leftNothing() {
        Supplier<Request<?>> cancel = plan.cancel();
        if (cancel == null) {
            return false;
        }
        try {
            try {
                lease.call(cancel.get(), Time.FOREVER);
            } catch (ConclaveException e) {
                if (!Errors.is(e, Reason.TICKET_NOT_FOUND)) {
                    throw e;
                }
            }
            // CancelLocks releases any grant of its request. The others miss one that needed no wait.
            return plan.request() instanceof Wire.AcquireLocksRequest || !lease.grants.mayHaveUnknown(this::mayGrant);
        } catch (ConclaveException e) {
            return false;
        }
    }

    private boolean mayGrant(String name) {
        if (plan.request() instanceof Wire.AcquireMutexRequest lock) {
            return lock.name.equals(name);
        }
        if (plan.request() instanceof Wire.CampaignRequest campaign) {
            return campaign.name.equals(name);
        }
        return !(plan.request() instanceof Wire.EnterBarrierRequest entry) || entry.name.equals(name);
    }

    private void giveBack(GrantKey key) {
        try {
            lease.call(plan.release().apply(key), Time.FOREVER);
        } catch (ConclaveException e) {
            if (!Errors.isGone(e)) {
                lease.giveUp(key + " could not be released", e);
            }
        }
    }

    /** Resends the request, and cancels it until it returns, because it may still be in transit. */
    private O withdraw() {
        Supplier<Request<?>> cancel = plan.cancel();
        try (Signal pending = new Signal(lease.validity)) {
            CompletableFuture<?> canceled = cancel == null
                    ? CompletableFuture.completedFuture(0)
                    : lease.rpc.threads.supply(() -> cancelUntil(pending, cancel));
            try {
                return call.until(lease.validity).timeout(Time.FOREVER).send();
            } finally {
                pending.abort(Errors.RELEASED);
                Threads.join(canceled, Time.FOREVER); // a late cancellation would remove the next request
            }
        }
    }

    private @Nullable Void cancelUntil(Signal done, Supplier<Request<?>> cancel) {
        for (Backoff backoff = new Backoff(); !done.aborted(); ) {
            try {
                lease.call(cancel.get(), Time.FOREVER);
                done.pause(CANCEL_INTERVAL_MS);
            } catch (ConclaveException e) {
                lease.rpc.log.debug("canceling the wait for " + seat.name + " failed, retrying: " + e.getMessage());
                done.pause(backoff.next(0));
            }
        }
        return null;
    }
}
