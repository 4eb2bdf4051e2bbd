package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.registry.InstanceReservation;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/** An instance that stays registered, also across outages. Closing it removes the instance. */
public final class Registration extends Loop {
    /** How many sessions of failed attempts are remembered as possible owners of the instance. */
    private static final int MAX_FAILED = 8;

    private static final int MAX_CHECK_ERROR_BYTES = 1024;

    private final Lease.Settings settings;
    private final Backoff backoff = new Backoff();
    /** Is held during each step in the background, and at the end. */
    private final ReentrantLock stepping = new ReentrantLock();
    /** Is held during a request about the instance, so that no update overwrites a later one. */
    private final ReentrantLock turn = new ReentrantLock(true);
    /** The last known state, which is registered again after an outage. */
    private volatile Instance instance;
    /** The sessions that may own the instance, oldest first. */
    private final List<Long> former = new ArrayList<>();
    /** The reservation of the last registration. */
    private volatile @Nullable InstanceReservation owner;
    /** A reservation that waits for another process to give up the ID. */
    private @Nullable InstanceReservation standby;
    /** Whether the server may have missed a change. */
    private volatile boolean unsent;
    /** The session's digest of its instances before the last check, or 0. */
    private long checkedDigest;

    /** The error of the health check, while that says that the instance is down. */
    private volatile String checkError = "";

    private @Nullable Throwable failure;

    Registration(Leases leases, Instance first, Lease.Settings settings) {
        super(leases, "instance \"" + first.id() + "\" of service \"" + first.service() + "\"");
        this.settings = settings.forInstances();
        instance = first;
    }

    /** Returns the last known state. */
    public Instance instance() {
        return instance;
    }

    /** Reports whether this process has the instance in the registry now. */
    public boolean isRegistered() {
        return !stop.aborted() && session() != null;
    }

    /** Returns the session that has the instance, unless that has ended. */
    private @Nullable Lease session() {
        InstanceReservation reservation = owner;
        return reservation != null && reservation.lease.alive() ? reservation.lease : null;
    }

    /** Changes the status. If that fails, it is repeated in the background. */
    public void setStatus(Instance.Status status) {
        turn.lock();
        try {
            stop.check();
            instance = instance.with(Objects.requireNonNull(status));
            unsent = true;
            Lease lease = session();
            if (lease != null) {
                update(lease);
            }
        } finally {
            turn.unlock();
        }
    }

    /** Tells clients to send no new requests. Close the registration once the open ones are done. */
    public void drain() {
        setStatus(Instance.Status.DRAINING);
    }

    /** Sets the status that follows from a health check, unless the instance drains. */
    void reportHealth(boolean healthy, String problem) {
        Instance.Status status = healthy ? Instance.Status.SERVING : Instance.Status.DOWN;
        checkError = Values.clip(problem, MAX_CHECK_ERROR_BYTES);
        turn.lock();
        try {
            if (instance.status() != status && instance.status() != Instance.Status.DRAINING) {
                rpc.log.retry(
                        !healthy, this + " is " + status + " after its health check" + (healthy ? "" : ": " + problem));
                setStatus(status);
            }
        } catch (ConclaveException e) {
            rpc.log.retry(!stop.aborted(), "the status of " + this + " may be stale: " + e.getMessage());
        } finally {
            turn.unlock();
        }
    }

    /** Sends any new status, and learns an administrator's changes. That needs no permission to read. */
    private void update(Lease lease) {
        turn.lock();
        try {
            String problem = checkError;
            try {
                send(lease, problem);
            } catch (ConclaveException e) {
                if (problem.isEmpty() || !Errors.is(e, Reason.INVALID_ARGUMENT)) {
                    throw e;
                }
                send(lease, ""); // a node that rejects the error still gets the rest
            }
        } finally {
            turn.unlock();
        }
    }

    private void send(Lease lease, String problem) {
        Wire.UpdateInstanceRequest request = new Wire.UpdateInstanceRequest().service(instance.service());
        request.id(instance.id()).leaseId(lease.id).checkError(problem);
        if (unsent) {
            request.status(instance.toWire().status).weight(instance.weight() == 0 ? 0 : null);
        }
        instance = Instance.of(lease.call(request, stop, rpc.config.timeoutMs()).instance);
        unsent = false;
    }

    void registerFirst(double timeoutMs) {
        try {
            register(timeoutMs);
        } catch (ConclaveException e) {
            leave();
            stop.close();
            throw e;
        }
    }

    /** Continues in the background, with a thread only during each step. */
    void start() {
        stepAfter(owner == null ? 0 : settings.ttlMs() / 3.0);
        // Other registrations may occupy the few threads for a long time, unless the client closes.
        launchWhenStopped(end -> {
            if (rpc.closing.aborted()) {
                rpc.threads.queue(end);
            } else {
                rpc.threads.run(end);
            }
        });
    }

    /** Schedules the next step, which the end of the session brings forward. */
    private void stepAfter(double ms) {
        InstanceReservation reservation = owner;
        Signal due = reservation == null || reservation.left()
                ? new Signal(stop)
                : new Signal(stop, reservation.lease.lifetime);
        due.abortAfter(rpc.threads, ms, () -> Errors.RELEASED);
        due.listen(reason -> {
            due.close();
            rpc.threads.queue(this::step);
        });
    }

    private void step() {
        stepping.lock();
        try {
            if (!stop.aborted()) {
                Lease lease = session();
                stepAfter(lease != null ? monitor(lease) : restore());
            }
        } catch (RuntimeException | Error e) {
            failure = e;
            stop();
        } finally {
            stepping.unlock();
        }
    }

    @Override
    @Nullable
    Throwable run() {
        stepping.lock();
        try {
            leave();
            return failure;
        } finally {
            stepping.unlock();
        }
    }

    private void leave() {
        for (InstanceReservation reservation : new InstanceReservation[] {owner, standby}) {
            if (reservation != null) {
                reservation.leave();
            }
        }
    }

    /** Checks the instance, and returns the pause until the next step. It throws if another client has removed it. */
    private double monitor(Lease lease) {
        long digest = lease.instancesDigest();
        try {
            if (digest == 0 || digest != checkedDigest || unsent || !checkError.isEmpty()) {
                update(lease);
                checkedDigest = digest;
            }
        } catch (ConclaveException e) {
            if (Errors.is(e, Reason.INSTANCE_NOT_FOUND, Reason.INSTANCE_EXISTS) && hasLease(lease)) {
                throw Errors.of(Reason.LOST, "another client has deregistered " + this);
            }
            rpc.log.retry(isRegistered(), "checking " + this + " failed, retrying: " + e.getMessage());
        }
        return settings.ttlMs() / 3.0;
    }

    /** Reports whether the server is known to have the lease. An instance also disappears when that expires. */
    private boolean hasLease(Lease lease) {
        try {
            lease.call(new Wire.GetLeaseRequest().leaseId(lease.id), stop, rpc.config.timeoutMs());
            return true;
        } catch (ConclaveException e) {
            return false; // the caller logs its own error, and checks again
        }
    }

    /** Makes an attempt to register the instance, and returns the pause until the next step. */
    private double restore() {
        InstanceReservation lost = owner;
        if (lost != null) {
            lost.leave();
        }
        try {
            register(rpc.config.timeoutMs());
            backoff.reset();
            checkedDigest = 0;
            return settings.ttlMs() / 3.0;
        } catch (ConclaveException e) {
            if (!stop.aborted() && !Errors.isTransient(e) && !Errors.is(e, Reason.INSTANCE_EXISTS)) {
                throw e;
            }
            boolean expected = stop.aborted() || (standby != null && owner == null);
            rpc.log.retry(!expected, "registering " + this + " failed, retrying: " + e.getMessage());
            return standby != null ? settings.ttlMs() / 3.0 : backoff.next(0);
        }
    }

    private void register(double timeoutMs) {
        if (standby != null && !standby.lease.alive()) {
            standby.leave();
            standby = null;
        }
        if (standby != null) {
            register(standby, timeoutMs);
            return;
        }
        double deadline = Time.ms() + timeoutMs;
        while (true) {
            Leases.Reservation reservation = leases.share(settings, List.of(toString()), stop, deadline - Time.ms());
            try {
                register(new InstanceReservation(reservation, instance.service(), instance.id()), deadline - Time.ms());
                return;
            } catch (ConclaveException e) {
                if (!reservation.hadEnded(e) || stop.aborted()) {
                    throw e;
                }
            }
        }
    }

    private void register(InstanceReservation reservation, double timeoutMs) {
        standby = null;
        turn.lock();
        try {
            Wire.Instance wanted =
                    instance.toWire().leaseId(reservation.lease.id).card(reservation.lease.card);
            // In a registration, the weight 0 means 1, so such an instance must not serve before the update.
            unsent = wanted.weight == 0;
            // This takes the instance even from a lost session, which is left to expire.
            Wire.RegisterInstanceRequest request = new Wire.RegisterInstanceRequest()
                    .instance(unsent ? wanted.status(Wire.InstanceStatus.STARTING) : wanted)
                    .formerLeaseIds(List.copyOf(former));
            reservation.register(request, stop, timeoutMs);
            if (unsent) {
                update(reservation.lease);
            }
            owner = reservation;
            former.clear();
            former.add(reservation.lease.id);
        } catch (ConclaveException e) {
            abandon(reservation, e);
            throw e;
        } finally {
            turn.unlock();
        }
    }

    private void abandon(InstanceReservation reservation, ConclaveException why) {
        if (Errors.is(why, Reason.INSTANCE_EXISTS)) {
            former.clear();
            standby = reservation;
            return;
        }
        if (reservation.mayOwn()) {
            former.add(reservation.lease.id);
        }
        if (former.size() > 1 + MAX_FAILED) {
            former.remove(1); // the first one is the last known owner
        }
        reservation.leave();
    }
}
