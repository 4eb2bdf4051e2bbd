package io.github.conclavehq.conclave.internal.registry;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.call.Call;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.session.Seats;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import org.jspecify.annotations.Nullable;

/**
 * The reservation of an instance in a shared session. That session outlasts the registration, so the reservation stays
 * taken until the instance is known to be gone. One thread at a time uses it.
 */
public final class InstanceReservation {
    /** How long the caller waits for a removal, which then continues in the background. */
    private static final double REMOVE_WAIT_MS = 3000;

    public final Lease lease;
    private final Seats.Seat seat;
    private final String service;
    private final String id;
    /** A registration whose outcome is unknown. */
    private @Nullable Call<?> pending;

    private boolean registered;
    private boolean left;

    public InstanceReservation(Leases.Reservation reservation, String service, String id) {
        lease = reservation.lease();
        seat = reservation.seat();
        this.service = service;
        this.id = id;
    }

    public boolean mayOwn() {
        return registered || pending != null;
    }

    public boolean left() {
        return left;
    }

    public void register(Wire.RegisterInstanceRequest request, Signal signal, double timeoutMs) {
        Call<?> call = new Call<>(lease.rpc, request).timeout(timeoutMs);
        try (Signal scope = new Signal(signal, lease.lifetime)) {
            call.until(scope).send();
            registered = true;
        } catch (ConclaveException e) {
            pending = Errors.is(e, Reason.OUTCOME_UNKNOWN) ? call : null;
            lease.loseIfGone(e);
            throw lease.alive() ? e : Errors.copy(lease.lifetime.reason());
        } finally {
            if (pending == null) {
                call.close();
            }
        }
    }

    /** Removes the instance, unless it ends with its session, and frees the reservation. Further calls do nothing. */
    public void leave() {
        if (left) {
            return;
        }
        left = true;
        if (mayOwn() && lease.alive() && !lease.rpc.closing.aborted()) {
            lease.rpc.threads.run(this::remove);
            Threads.join(seat.freed, REMOVE_WAIT_MS);
        } else {
            free();
        }
    }

    private void remove() {
        try {
            if (pending != null) {
                cancel(pending);
            }
            deregister();
        } catch (ConclaveException e) {
            lease.giveUp("instance \"" + id + "\" of \"" + service + "\" could not be removed", e);
        } finally {
            free();
        }
    }

    private void deregister() {
        Wire.DeregisterInstanceRequest request =
                new Wire.DeregisterInstanceRequest().service(service).id(id).leaseId(lease.id);
        try {
            lease.call(request, Time.FOREVER);
        } catch (ConclaveException e) {
            if (!Errors.is(e, Reason.INSTANCE_NOT_FOUND, Reason.INSTANCE_EXISTS)) {
                throw e;
            }
        }
    }

    /** Cancels a registration, which could otherwise arrive after the removal. */
    private void cancel(Call<?> registration) {
        try {
            lease.cancel(registration.request);
        } catch (ConclaveException e) {
            if (!Errors.is(e, Reason.WRONG_STATE)) { // it has arrived
                throw e;
            }
        }
    }

    private void free() {
        if (pending != null) {
            pending.close();
        }
        seat.close();
    }
}
