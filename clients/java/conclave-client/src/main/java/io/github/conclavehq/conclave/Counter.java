package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.List;

/** A number that all clients share. Every name is a counter that is 0. */
public final class Counter {
    private final Leases leases;
    private final Caller caller;
    private final String name;

    Counter(Leases leases, Caller caller, String name) {
        this.leases = leases;
        this.caller = caller;
        this.name = Args.name("the name of a counter", name);
    }

    /** Returns the value. */
    public long get() {
        Wire.Counter counter =
                caller.call(new Wire.GetCounterRequest().name(name).waiters(1)).counter;
        return counter == null ? 0 : counter.value;
    }

    /** Adds a number, which may be negative, and returns the new value. */
    public long add(long delta) {
        return caller.call(new Wire.AddCounterRequest().name(name).delta(delta)).after;
    }

    /** Like {@link #add(long)}, but fails with {@link Reason#OUT_OF_BOUNDS} if the value would pass a bound. */
    public long add(long delta, long min, long max) {
        return caller.call(new Wire.AddCounterRequest()
                        .name(name)
                        .delta(delta)
                        .min(min)
                        .max(max))
                .after;
    }

    /** Sets the value, and returns the previous one. */
    public long set(long value) {
        return caller.call(new Wire.SetCounterRequest().name(name).value(value)).before;
    }

    /** Sets the value if it is the expected one, and reports whether it was. */
    public boolean compareAndSet(long expected, long value) {
        try {
            caller.call(new Wire.SetCounterRequest().name(name).value(value).ifValue(expected));
            return true;
        } catch (ConclaveException e) {
            if (Errors.is(e, Reason.VALUE_CHANGED)) {
                return false;
            }
            throw e;
        }
    }

    /** Takes consecutive numbers that nobody gets again, and returns the first. */
    public long takeIds(int count) {
        return caller.call(new Wire.TakeIdsRequest().name(name).count(Args.count("the count", count, 1_000_000_000)))
                .first;
    }

    /** Waits until the value is at least a number, and returns the value that ended the wait. */
    public long await(long atLeast) {
        return await(atLeast, Time.FOREVER);
    }

    /**
     * Like {@link #await(long)}, with a time limit.
     *
     * @throws BusyException if the value has not been reached in time
     */
    public long await(long atLeast, Duration timeout) {
        return await(atLeast, Args.timeout(timeout));
    }

    private long await(long atLeast, double timeoutMs) {
        List<String> subject = List.of("counter \"" + name + "\" at " + atLeast);
        try (Wait wait = new Wait(leases, subject, timeoutMs, leases.rpc.closing)) {
            return wait.await(null, lease -> request(lease, wait, atLeast)).value;
        } catch (ConclaveException e) { // a request that does not wait is rejected as out of bounds
            throw Errors.is(e, Reason.OUT_OF_BOUNDS) ? Errors.of(Reason.WAIT_TIMEOUT, e.getMessage(), e) : e;
        }
    }

    private Wire.AwaitCounterRequest request(Lease lease, Wait wait, long atLeast) {
        return new Wire.AwaitCounterRequest()
                .name(name)
                .atLeast(atLeast)
                .separate(true)
                .leaseId(lease.id)
                .card(lease.card)
                .waitField(wait.duration())
                .waitForever(wait.forever());
    }

    /** Deletes the counter, unless it has issued IDs, and reports whether it has done so. */
    public boolean delete() {
        return caller.call(new Wire.DeleteCountersRequest().name(name)).deleted > 0;
    }
}
