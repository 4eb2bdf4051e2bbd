package io.github.conclavehq.conclave;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.locks.ReentrantLock;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** An instance that stays registered, also across outages. Closing it removes the instance. */
public final class Registration extends Loop {
    /** How many sessions of failed attempts are remembered as possible owners of the instance. */
    private static final int MAX_FAILED = 8;

    private final Lease.Settings settings;
    /** Is held during a request about the instance, so that no update overwrites a later one. */
    private final ReentrantLock turn = new ReentrantLock(true);
    /** The last known state, which is registered again after an outage. */
    private volatile Instance instance;
    /** The sessions that may own the instance, oldest first. */
    private final List<Long> former = new ArrayList<>();
    /** The session of the last registration. */
    private volatile @Nullable Lease owner;
    /** A session that waits for another process to give up the ID. */
    private @Nullable Lease standby;
    /** Whether the server may have missed a change. */
    private boolean unsent;

    Registration(Leases leases, Instance first, Lease.Settings settings) {
        super(leases, "instance \"" + first.id() + "\" of service \"" + first.service() + "\"");
        this.settings = settings;
        instance = first;
    }

    /** Returns the last known state. */
    public Instance instance() {
        return instance;
    }

    /** Reports whether this process has the instance in the registry now. */
    public boolean isRegistered() {
        Lease lease = owner;
        return !stop.aborted() && lease != null && lease.alive();
    }

    /** Changes the status. If that fails, it is repeated in the background. */
    public void setStatus(Instance.Status status) {
        turn.lock();
        try {
            stop.check();
            instance = instance.with(Objects.requireNonNull(status));
            unsent = true;
            Lease lease = owner;
            if (lease != null && lease.alive()) {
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
    void reportHealth(Instance.Status status, String problem) {
        turn.lock();
        try {
            if (instance.status() != status && instance.status() != Instance.Status.DRAINING) {
                rpc.log.retry(!problem.isEmpty(), this + " is " + status + " after its health check" + problem);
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
            Wire.UpdateInstanceRequest request = new Wire.UpdateInstanceRequest().service(instance.service());
            request.id(instance.id()).leaseId(lease.id);
            if (unsent) {
                request.status(instance.toWire().status).weight(instance.weight() == 0 ? 0 : null);
            }
            instance = Instance.of(lease.call(request, stop, rpc.config.timeoutMs()).instance);
            unsent = false;
        } finally {
            turn.unlock();
        }
    }

    void registerFirst(double timeoutMs) {
        try {
            register(timeoutMs);
        } catch (ConclaveException e) {
            closeSessions();
            stop.close();
            throw e;
        }
    }

    @Override
    @Nullable
    Throwable run() {
        try {
            while (!stop.aborted()) {
                Lease lease = owner;
                if (lease != null) {
                    monitor(lease);
                    lease.close();
                }
                restore();
            }
            return null;
        } finally {
            closeSessions();
        }
    }

    private void closeSessions() {
        Stream.of(owner, standby).filter(Objects::nonNull).forEach(lease -> Threads.join(lease.close(), Time.FOREVER));
    }

    /** Returns when the session or the registration ends. It throws if another client removes the instance. */
    private void monitor(Lease lease) {
        try (Signal over = new Signal(stop, lease.lifetime)) {
            for (over.pause(settings.ttlMs() / 3.0); !over.aborted(); over.pause(settings.ttlMs() / 3.0)) {
                try {
                    update(lease);
                } catch (ConclaveException e) {
                    if (e.is(Reason.INSTANCE_NOT_FOUND, Reason.INSTANCE_EXISTS) && hasLease(lease, over)) {
                        throw Errors.of(Reason.LOST, "another client has deregistered " + this);
                    }
                    rpc.log.retry(!over.aborted(), "checking " + this + " failed, retrying: " + e.getMessage());
                }
            }
        }
    }

    /** Reports whether the server is known to have the lease. An instance also disappears when that expires. */
    private boolean hasLease(Lease lease, Signal signal) {
        try {
            lease.call(new Wire.GetLeaseRequest().leaseId(lease.id), signal, rpc.config.timeoutMs());
            return true;
        } catch (ConclaveException e) {
            return false; // the caller logs its own error, and checks again
        }
    }

    private void restore() {
        for (Backoff backoff = new Backoff();
                !stop.aborted();
                stop.pause(standby != null ? settings.ttlMs() / 3.0 : backoff.next(0))) {
            try {
                register(rpc.config.timeoutMs());
                return;
            } catch (ConclaveException e) {
                if (!stop.aborted() && !Errors.isTransient(e) && !e.is(Reason.INSTANCE_EXISTS)) {
                    throw e;
                }
                boolean expected = stop.aborted() || (standby != null && owner == null);
                rpc.log.retry(!expected, "registering " + this + " failed, retrying: " + e.getMessage());
            }
        }
    }

    private void register(double timeoutMs) {
        if (standby != null && !standby.alive()) {
            standby.close();
            standby = null;
        }
        Lease lease = standby != null ? standby : leases.open(settings, stop, timeoutMs);
        standby = null;
        turn.lock();
        try {
            Wire.Instance wanted = instance.toWire().leaseId(lease.id).card(lease.card);
            // In a registration, the weight 0 means 1, so such an instance must not serve before the update.
            takeOver(lease, timeoutMs, wanted.weight == 0 ? wanted.status(Wire.InstanceStatus.STARTING) : wanted);
            unsent = wanted.weight == 0;
            if (unsent) {
                update(lease);
            }
            owner = lease;
            former.clear();
            former.add(lease.id);
        } catch (ConclaveException e) {
            abandon(lease, e);
            throw e;
        } finally {
            turn.unlock();
        }
    }

    private void abandon(Lease lease, ConclaveException why) {
        if (why.is(Reason.INSTANCE_EXISTS)) {
            former.clear();
            standby = lease;
            return;
        }
        former.add(lease.id);
        if (former.size() > 1 + MAX_FAILED) {
            former.remove(1); // the first one is the last known owner
        }
        Threads.join(lease.close(), Time.FOREVER);
    }

    /** Registers the instance, even if a lost session still owns it. That session is left to expire. */
    private void takeOver(Lease lease, double timeoutMs, Wire.Instance wanted) {
        lease.call(
                new Wire.RegisterInstanceRequest().instance(wanted).formerLeaseIds(List.copyOf(former)),
                stop,
                timeoutMs);
    }
}
